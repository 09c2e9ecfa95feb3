package check

import (
	"slices"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/check/change/changetest"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/internal/judge/event"
)

func TestFewerCopiesMustShowInAllRuns(t *testing.T) {
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", "")
	c := changetest.Of(t, `-- codec/frame.go --
package codec

type Link interface {
	Send([]byte)
}

// Handle calls Send at the line that traceOf names.
func Handle(link Link, wire []byte) {
	link.Send(wire)
+	link.Send(nil)
}
`, gotree.Options{})
	runs := func(counts ...float64) (m measurement) {
		for _, n := range counts {
			m.traces = slices.Concat(m.traces, copying(n).traces)
		}
		return m
	}
	for name, test := range map[string]struct {
		after measurement
		want  int
	}{
		"in all runs":      {runs(1, 1, 1), 1},
		"in the first run": {runs(1, 2, 1), 0},
	} {
		if got := linesWithLessWork(c, []trial{{baseline: baseline{before: runs(2, 2, 2)}, after: test.after}}, event.Copy); len(got) != test.want {
			t.Errorf("with one copy less %s, got the lines %v, want %d", name, got, test.want)
		}
	}
}

func TestFewerDecodesCountAtTheEditedCaller(t *testing.T) {
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", "")
	c := changetest.Of(t, `-- codec/frame.go --
package codec

func Validate(m []byte) {
-	parse(m)
+	last = parse(m)
}
func Deliver(m []byte) {
-	again(m)
+	_ = last
}
-func again(m []byte) { parse(m) }
`, gotree.Options{})
	decoding := func(stacks ...[]string) measurement {
		m := copying(1)
		chain := m.traces[0].Chains[0]
		m.traces[0].Chains = nil
		for _, frames := range stacks {
			chain.Event, chain.Frames = "decode", frames
			m.traces[0].Chains = append(m.traces[0].Chains, chain)
		}
		return m
	}
	validate := []string{"codec.Validate codec/frame.go:4"}
	deliver := []string{"codec.again codec/frame.go:9", "codec.Deliver codec/frame.go:7"}
	trials := []trial{unedited(decoding(validate, deliver), decoding(validate))}
	if got := linesWithLessWork(c, trials, event.Decode); len(got) != 1 || got[0].Number != 7 {
		t.Errorf("got the lines %v, want only that of Deliver", got)
	}
	if got := linesWithLessWork(c, trials, event.Copy); len(got) != 0 {
		t.Errorf("got the lines %v with fewer copies", got)
	}
}
