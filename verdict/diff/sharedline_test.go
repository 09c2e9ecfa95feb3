package diff

import (
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// The sentence has each node's sum of the sites at one line, and its cause keeps the figures of each site.
func TestSitesOfOneLineAddUp(t *testing.T) {
	more := add(bench(t), "macro", "baseline", "A", "feed.x", "hash", "feed.go:9")
	more = add(more, "macro", "baseline", "B", "feed.x", "hash", "feed.go:9")
	more = add(more, "macro", "baseline", "B", "feed.y", "hash", "feed.go:9")
	for _, c := range []struct {
		before, after verdict.Record
		want          string
	}{
		{bench(t), more, "feed.go:9 hashes every message once more, on baseline (macro A); it hashes it 2 more times, on baseline (macro B)"},
		{more, bench(t), "feed.go:9 hashes every message once less, on baseline (macro A); it hashes it 2 fewer times, on baseline (macro B)"},
	} {
		got := Compare(c.before, c.after, Options{}).Headline()[0]
		if got.Sentence != c.want {
			t.Errorf("got  %q\nwant %q", got.Sentence, c.want)
		}
		if places := got.Cause.Places; len(places) != 3 || places[1].Before+places[1].After != 1 {
			t.Errorf("places %+v, want three with one hash each", places)
		}
	}
}
