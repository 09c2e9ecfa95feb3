package alias

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLongIterations(t *testing.T) {
	tests := []struct {
		name      string
		shortPeak float64
		shortTook time.Duration
		want      int
	}{
		{"small and quick messages", 32 << 20, time.Second, 20_000},
		{"large messages", 256 << 20, time.Second, 4000},
		{"huge messages", 2 << 30, time.Second, 1000},
		{"1.5 ms for each message", 32 << 20, 3 * time.Second, 20_000},
		{"10 ms for each message", 32 << 20, 20 * time.Second, 3000},
	}
	for _, tt := range tests {
		if got := longIterations(tt.shortPeak, tt.shortTook); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}

// Each long run would pass within the time limit, but the four together do not.
func TestLongRunsShareTheirTimeLimit(t *testing.T) {
	needLinux(t)
	if os.Getenv("MSGPATH_LONG_TESTS") == "" {
		t.Skip("waits for two minutes; set MSGPATH_LONG_TESTS")
	}
	c := loadChange(t, "slowheap")
	var progress []string
	o := optionsFor(t, c)
	o.Progress = func(format string, args ...any) { progress = append(progress, fmt.Sprintf(format, args...)) }
	r := resultWith(t, c, o)
	if len(r.Problems) != 0 || len(r.Reviews) != 1 || !strings.Contains(r.Aliasing, "BenchmarkIndex is too slow") {
		t.Errorf("got %+v and %+v: %s", r.Problems, r.Reviews, r.Aliasing)
	}
	if !slices.ContainsFunc(progress, func(line string) bool { return strings.Contains(line, "iterations, within 2m") }) {
		t.Errorf("no line announces the long runs: %q", progress)
	}
}
