package postgrestest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

type fakeTB struct {
	testing.TB
	ended string
}

func (f *fakeTB) Helper()                        {}
func (f *fakeTB) Skipf(format string, a ...any)  { f.ended = "skip: " + fmt.Sprintf(format, a...) }
func (f *fakeTB) Fatalf(format string, a ...any) { f.ended = "fatal: " + fmt.Sprintf(format, a...) }

// Without PostgreSQL, a test is skipped with a prominent message, or fails if MSGPATH_REQUIRE_POSTGRES is set.
func TestSkipOrFail(t *testing.T) {
	for required, want := range map[string]string{"": "skip: NOT CHECKED", "1": "fatal: PostgreSQL is required"} {
		t.Setenv("MSGPATH_REQUIRE_POSTGRES", required)
		var f fakeTB
		skipOrFail(&f, errors.New("not installed"))
		if !strings.HasPrefix(f.ended, want) {
			t.Errorf("MSGPATH_REQUIRE_POSTGRES=%q: %q, want %q", required, f.ended, want)
		}
	}
}
