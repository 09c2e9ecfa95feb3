package testutil

import (
	"os"
	"runtime/debug"
	"testing"
)

// DefaultCollector runs tests that measure memory, and the processes that they start, with the default GOGC of 100.
// "make test" raises GOGC for all other tests.
type DefaultCollector struct{ *testing.M }

// Run runs the tests.
func (d DefaultCollector) Run() int {
	os.Unsetenv("GOGC")
	debug.SetGCPercent(100)
	return d.M.Run()
}
