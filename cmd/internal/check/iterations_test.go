package check

import (
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestCPUTimeOfTheCostliestSubBenchmarkChoosesTheIterations(t *testing.T) {
	for _, tt := range []struct {
		seconds []float64
		want    int
	}{
		{nil, 1000},
		{[]float64{50e-9}, 1000},
		{[]float64{5e-3, 50e-9}, 200},
		{[]float64{2}, probeIterations},
	} {
		probe := verdict.Record{Samples: []verdict.Sample{{Metric: verdict.WallTime, Value: 1}}}
		for _, seconds := range tt.seconds {
			probe.Samples = append(probe.Samples, verdict.Sample{Metric: verdict.CPUTime, Value: seconds})
		}
		allowed := append(allowedRunLengths(probe), runLength{iterations: probeIterations})
		if got := allowed[0].iterations; got != tt.want {
			t.Errorf("%v: %d iterations, want %d", tt.seconds, got, tt.want)
		}
	}
}
