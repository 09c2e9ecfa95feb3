package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/verdict"
)

func TestDeprecatedComparison(t *testing.T) {
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil {
		t.Fatal(err)
	}
	more := lock
	more.Facts = slices.Clone(lock.Facts)
	more.Facts[0].Count++
	for want, test := range map[string]struct {
		before, after verdict.Record
		exit          int
	}{
		VerdictSame:    {lock, lock, verdict.ExitOK},
		VerdictWorse:   {lock, more, verdict.ExitFailed},
		VerdictBetter:  {more, lock, verdict.ExitOK},
		VerdictNothing: {exit: verdict.ExitUnexamined},
	} {
		c := Compare(test.before, test.after, Options{})
		if c.Verdict != want || ExitCode(c) != test.exit {
			t.Errorf("%s with exit code %d, want %s with %d", c.Verdict, ExitCode(c), want, test.exit)
		}
		if want == VerdictWorse && !strings.Contains(c.Causes[0].String(), "once more") {
			t.Errorf("cause %q does not describe the rise", c.Causes[0])
		}
	}
	if got := Header(); got[0] != "verdict" || !slices.Contains(got, "explanation") {
		t.Errorf("Header() = %q", got)
	}
}
