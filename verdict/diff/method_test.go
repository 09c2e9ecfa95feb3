package diff

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestMethodStandsAboveTheTimes(t *testing.T) {
	const (
		oneCPU = "Both builds ran on one CPU, which hides lock contention. "
		pairs  = "The change is a trimmed geometric mean of the ratios in pairs of runs, " +
			"so it can differ from the change between the two medians. "
	)
	for name, tt := range map[string]struct {
		timing, scenario, limitation, pairing, want string
	}{
		"by default":            {allOnOneCPU, "macro", "", "x", oneCPU + pairs},
		"micro with --all-cpus": {microOnOneCPU, "micro", "", "x", "In micro, both builds ran on one CPU. " + pairs},
		"macro with --all-cpus": {microOnOneCPU, "macro", "", "x", pairs},
		"without pinning":       {allOnOneCPU, "macro", pinningFailed + " (unsupported).", "x", pairs},
		"separate measurements": {allOnOneCPU, "macro", "", "another session", ""},
	} {
		before, after := driftingPairs(rand.New(rand.NewPCG(1, 1)), 1)
		for _, r := range []*verdict.Record{&before, &after} {
			r.Settings = map[string]string{verdict.Timing: tt.timing}
			for i := range r.Runs { // each run has one sample
				r.Runs[i].Scenario = tt.scenario
				r.Samples[i].Scenario = tt.scenario
			}
		}
		after.Environment[verdict.Pairing] = tt.pairing
		after.Limitations = []string{tt.limitation}
		result := Join(Compare(before, after, Options{})) // bench-diff joins it with that of the memory budget
		for _, format := range []string{"txt", "md"} {
			text := strings.Join(strings.Fields(strings.ReplaceAll(render(t, format, result), "|", "")), " ")
			above, _, hasTable := strings.Cut(text, "CPU time/msg, median")
			rest, hasMethod := strings.CutSuffix(above, tt.want)
			if !hasTable || !hasMethod || strings.Contains(rest, "one CPU") || strings.Contains(rest, "geometric") {
				t.Errorf("%s, %s: want %q above the table:\n%s", name, format, tt.want, text)
			}
		}
	}
}
