package check

import (
	"slices"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/check/alias"
	"github.com/msgpath/msgpath/cmd/internal/check/change"
	"github.com/msgpath/msgpath/verdict"
)

func TestCallPatternOf(t *testing.T) {
	calls := func(timed, untimed int) alias.CallCount { return alias.CallCount{Timed: timed, Untimed: untimed} }
	const addedIterations = 1000
	for name, tt := range map[string]struct {
		short, long alias.CallCount
		want        callPattern
	}{
		"each message":                      {calls(2, 0), calls(1002, 0), recurring},
		"each tenth message":                {calls(0, 0), calls(100, 0), recurring},
		"each tenth message, and clean-up":  {calls(0, 500), calls(100, 500), recurring},
		"set-up":                            {calls(5, 0), calls(5, 0), nonRecurring},
		"a goroutine that starts late once": {calls(0, 1), calls(1, 0), nonRecurring},
		"a queue that holds every message":  {calls(0, 2), calls(0, 1002), untimed},
		"a queue that holds most messages":  {calls(0, 2), calls(300, 702), untimed},
		"a short queue":                     {calls(0, 2), calls(938, 64), recurring},
		"also prepares each message":        {calls(2, 6), calls(1002, 3006), recurring},
		"that, with lost concurrent calls":  {calls(2, 2), calls(900, 1002), recurring},
	} {
		if got := callPatternOf(tt.short, tt.long, addedIterations); got != tt.want {
			t.Errorf("%s: got pattern %d, want %d", name, got, tt.want)
		}
	}
}

func TestFunctionsInEveryTrace(t *testing.T) {
	publish, send := &change.Function{Name: "Publish"}, &change.Function{Name: "send"}
	lines := map[change.Position]change.FunctionLine{
		change.PositionOf("codec/frame.go:3"): {Function: publish},
		change.PositionOf("codec/frame.go:7"): {Function: send},
	}
	traceWith := func(frames ...string) verdict.Record {
		series := verdict.Series{Path: "BenchmarkPublish"}
		r := verdict.Record{Runs: []verdict.Run{{Series: series}}}
		for _, frame := range frames {
			r.Chains = append(r.Chains, verdict.Chain{Series: series, Count: 1, Frames: []string{frame}})
		}
		return r
	}
	const inPublish, inSend = "codec.Publish codec/frame.go:3", "codec.send codec/frame.go:7"
	keptUp, fellBehind := traceWith(inPublish, inSend), traceWith(inPublish)
	for name, tt := range map[string]struct {
		traces []verdict.Record
		want   []*change.Function
	}{
		"the sender always keeps up":   {[]verdict.Record{keptUp, keptUp}, []*change.Function{publish, send}},
		"the sender falls behind once": {[]verdict.Record{keptUp, fellBehind, keptUp}, []*change.Function{publish}},
	} {
		if got := functionsInEveryTrace(measurement{traces: tt.traces}, lines); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %d functions, want %d", name, len(got), len(tt.want))
		}
	}
}
