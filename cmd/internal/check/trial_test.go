package check

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

func TestRenamedBenchmark(t *testing.T) {
	serving := func(copies float64) measurement { return traceOf(codec, tracedRow{name: "Serve", copies: copies}) }
	sameCode := []string{handle.Function}
	for name, tt := range map[string]struct {
		formerNames   []string
		before, after measurement
		begins        string
	}{
		"and a saving":     {sameCode, serving(2), serving(1), "BETTER"},
		"and a copy":       {sameCode, serving(2), serving(3), "WORSE: codec.Handle copies"},
		"and edited":       {nil, serving(2), serving(2), "WORSE: no longer measured"},
		"and not compared": {sameCode, failing(failed), serving(2), "WORSE: no longer measured"},
	} {
		serve := subject{Benchmark: gotree.Benchmark{Package: codec, Function: "BenchmarkServe"}, isNew: true, formerNames: tt.formerNames}
		old := trialOf(removed, baseline{ownRun: copying(2)}, measurement{})
		_, text := judgeAndPrint(t, observed(trialOf(serve, baseline{before: tt.before}, tt.after), old))
		if !strings.HasPrefix(text, tt.begins) {
			t.Errorf("%s: got %s", name, text)
		}
	}
}
