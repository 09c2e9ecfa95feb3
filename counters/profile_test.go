package counters_test

import (
	"runtime/pprof"
	"strings"
	"testing"
)

// labelsHere returns the calling goroutine's pprof labels, or "" if it has none. It looks for its own name in a
// goroutine profile, so tests that call it must not run in parallel.
func labelsHere(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&b, 1); err != nil {
		t.Fatal(err)
	}
	for _, stack := range strings.Split(b.String(), "\n\n") {
		_, rest, labelled := strings.Cut(stack, "# labels: ")
		if labelled && strings.Contains(stack, "labelsHere") {
			line, _, _ := strings.Cut(rest, "\n")
			return line
		}
	}
	return ""
}
