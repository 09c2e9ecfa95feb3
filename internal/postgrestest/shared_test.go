package postgrestest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// fake is a testing.TB that tells what it was asked to end with.
type fake struct {
	testing.TB
	ended string
}

func (f *fake) Helper()                        {}
func (f *fake) Skipf(format string, a ...any)  { f.ended = "skip: " + fmt.Sprintf(format, a...) }
func (f *fake) Fatalf(format string, a ...any) { f.ended = "fatal: " + fmt.Sprintf(format, a...) }

// Without PostgreSQL a test says loudly that it did not run, or fails.
func TestNeed(t *testing.T) {
	for required, want := range map[string]string{"": "skip: NOT CHECKED", "1": "fatal: PostgreSQL is required"} {
		t.Setenv("MSGPATH_REQUIRE_POSTGRES", required)
		var f fake
		if skipOrFail(&f, errors.New("not installed")); !strings.HasPrefix(f.ended, want) {
			t.Errorf("MSGPATH_REQUIRE_POSTGRES=%q: %q, want %q", required, f.ended, want)
		}
	}
}
