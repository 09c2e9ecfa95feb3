package bench

import (
	"math"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestRunThatCannotFitIsRefused(t *testing.T) {
	for _, messages := range []int{1e9, math.MaxInt} {
		o := DefaultOptions()
		o.Messages = messages
		if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "use fewer --messages") {
			t.Errorf("%d messages: got %v", messages, err)
		}
	}
	o := DefaultOptions()
	o.Messages = 100_000
	for archive, fits := range map[string]bool{defaultArchive: false, "memory": false, Disk: true, Discard: true} {
		o.Archive = archive
		if err := o.arms()[0].checkMemory(o, 1e9); (err == nil) != fits {
			t.Errorf("6.5 GB of payloads in 1 GB with archive %s: %v", archive, err)
		}
	}
}

// The heap must not hold the payloads of a whole run, unless Options.WholeRuns generates them all in advance.
func TestHarnessKeepsNoPayloads(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	o := DefaultOptions()
	o.Scenarios, o.Paths, o.Archive, o.Runs, o.Cold, o.WarmupMicro = []string{Micro}, []string{"zerocopy"}, Discard, 1, true, minSliceLen
	const halfPayload = 65_000 / 2
	heapBytes := func(messages int) float64 {
		o.Messages = messages
		r := mustRun(t, o)
		allocated := r.Sample(r.Runs[0], verdict.Allocated, 0)
		for _, copied := range r.Values(r.Runs[0].Series, "copied bytes/msg", verdict.Where{}) {
			allocated -= copied // a counted copy is the node's own
		}
		if !(allocated < halfPayload) {
			t.Errorf("%v bytes allocated per message: the harness is charged to the node", allocated)
		}
		return r.Sample(r.Runs[0], verdict.HeapBytes, 0) + r.Sample(r.Runs[0], verdict.LiveHeap, 0)
	}
	for _, o.WholeRuns = range []bool{false, true} {
		if perMessage := (heapBytes(600) - heapBytes(200)) / 400; perMessage > halfPayload != o.WholeRuns {
			t.Errorf("whole runs %t: %.0f bytes held for each further message of 65 kB", o.WholeRuns, perMessage)
		}
	}
}

// ranInSubprocess reruns t in a new process and returns true. In that process it returns false. Heap tests need their
// own process, because memory left by earlier tests may be freed during a measurement.
func ranInSubprocess(t *testing.T) bool {
	const variable = "MSGPATH_TEST_ALONE"
	if os.Getenv(variable) != "" {
		return false
	}
	test := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	test.Env = append(os.Environ(), variable+"=1")
	if out, err := test.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("%v:\n%s", err, out)
	}
	return true
}
