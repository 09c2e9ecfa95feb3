package testutil

import (
	"os"
	"runtime/debug"
	"testing"
)

// DefaultCollector wraps a testing.M for tests that measure memory. It runs them, and the processes that they start,
// with the garbage collector's default GOGC of 100. "make test" raises GOGC for all other tests.
type DefaultCollector struct{ *testing.M }

// Run runs the tests.
func (d DefaultCollector) Run() int {
	os.Unsetenv("GOGC")
	debug.SetGCPercent(100)
	return d.M.Run()
}
