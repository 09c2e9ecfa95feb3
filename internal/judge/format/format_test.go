package format

import (
	"strings"
	"testing"
)

func TestLockKeepsItsSource(t *testing.T) {
	for _, f := range sources {
		lock := f.Lock()
		if f.IsLock() || !lock.IsLock() || lock.Source() != f || lock.Lock() != lock {
			t.Errorf("%s has the lock %q, whose source is %s", f, lock, lock.Source())
		}
		if lock.IsTrace() != f.IsTrace() || lock.HasNodes() != f.HasNodes() || lock.HasSteadyCounts() != f.HasSteadyCounts() {
			t.Errorf("%s is not broken down like its lock", f)
		}
	}
}

// The names of formats must not change, because users' files contain them.
func TestParse(t *testing.T) {
	for _, name := range []string{"bench", "sites", "bench-text", "csv", "go-test", "inbox", "trace-1", "trace-2", "trace-3", "trace-4"} {
		if f, err := Parse(name); err != nil || string(f) != name {
			t.Errorf("Parse(%q) = %q, %v", name, f, err)
		}
	}
	for _, name := range []string{"", "trace-5", "lock of bench"} {
		if f, err := Parse(name); err == nil {
			t.Errorf("Parse(%q) = %q, want an error", name, f)
		}
	}
}

// A CSV table may come from another project, so the advice must not be to run bench-diff, which cannot run there.
func TestHowToTime(t *testing.T) {
	for _, tt := range []struct {
		before, after Format
		want          string
	}{
		{Bench, Bench, "bench-diff"},
		{BenchText, Bench, "bench-diff"},
		{GoTest, GoTest, "check --times"},
		{Inbox, Inbox, "--before and --after"},
		{CSV, CSV, "--before and --after"},
		{CSV, Bench, "one format"},
		{Bench, CSV, "one format"},
	} {
		if got := tt.after.HowToTime(tt.before, true); !strings.Contains(got, tt.want) {
			t.Errorf("the advice for %s against %s is %q, want %s", tt.after, tt.before, got, tt.want)
		}
	}
}
