package testutil

import (
	"os"
	"testing"
)

// Slow skips the test unless [SlowEnabled] reports true. Call it in a test that takes more than a few seconds.
func Slow(t testing.TB) {
	t.Helper()
	if !SlowEnabled() {
		t.Skip("slow test: run make check, or set MSGPATH_SLOW_TESTS=1")
	}
}

// SlowEnabled reports whether MSGPATH_SLOW_TESTS is set, as in make check. It is for tests that
// always run, but try more cases if the variable is set.
func SlowEnabled() bool { return os.Getenv("MSGPATH_SLOW_TESTS") != "" }
