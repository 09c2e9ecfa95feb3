package instrument

import (
	"slices"
	"strings"
	"testing"
)

func TestPerFlagMatchesFunctionNames(t *testing.T) {
	const text = "package relay\nfunc handle() {}\nfunc (t *Topic) validate() {}\nfunc (s Set[T]) add() {}\n"
	for per, want := range map[string]string{
		"handle": "handle", "relay.handle": "handle", "example.org/go-relay/v2.handle": "handle", "go-relay.handle": "handle",
		"validate": "(*Topic).validate", "(*Topic).validate": "(*Topic).validate", "Topic.validate": "(*Topic).validate",
		"relay.(*Topic).validate": "(*Topic).validate", "relay.Topic.validate": "(*Topic).validate", "relay.Set.add": "Set.add",
		"main.handle": "", "relay.validate": "", "relay.(*Topic).handle": "", "Other.validate": "", "lay/v2.handle": "",
	} {
		f, err := parsePer(per)
		if err != nil {
			t.Fatal(err)
		}
		u := unit{pkg: "example.org/go-relay/v2", isOwn: true, texts: map[string][]byte{"relay.go": []byte(text)}}
		r, err := u.parse()
		if err != nil {
			t.Fatal(err)
		}
		r.instrumentMessageStarts(f)
		got := slices.Clone(r.notes)
		for i := range got {
			got[i] = strings.TrimPrefix(got[i], perMark+"\texample.org/go-relay/v2.")
		}
		if strings.Join(got, " ") != want {
			t.Errorf("--per %s names %q, want %q", per, got, want)
		}
	}
}
