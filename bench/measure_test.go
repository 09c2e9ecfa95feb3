package bench

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/pprof/profile"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
)

func TestCPUProfileShowsTheMeasuredPath(t *testing.T) {
	var data bytes.Buffer
	o := DefaultOptions()
	o.Scenarios, o.Paths, o.Runs, o.Cold, o.CPUProfile = []string{Micro}, []string{"baseline"}, 2, true, &data
	mustRun(t, o)
	p, err := profile.Parse(&data)
	if err != nil {
		t.Fatal(err)
	}
	path, harness, _, _ := p.FilterSamplesByName(regexp.MustCompile(`msgpath/(relay|archive)\.`), regexp.MustCompile(`bench\.(fillPayload|.*\.verifyRun|.*\.load|.*\.warmUp)`), nil, nil)
	if !path || harness {
		t.Errorf("the profile has the message path: %t; the harness: %t", path, harness)
	}
}

// MessageTime ends when the application gets a message, and Latency when the archive commits it. On the default
// network, the commit comes first.
func TestMessageTimeIsPerMessage(t *testing.T) {
	o := smallOptions(Macro)
	o.Paths = []string{"zerocopy"}
	r := mustRun(t, o)
	if message, commit := r.Sample(r.Runs[0], verdict.MessageTime, 50), r.Sample(r.Runs[0], verdict.Latency, 50); !(message >= commit) {
		t.Errorf("median message time %v s, median time to the commit %v s", message, commit)
	}
}

func TestCountingRunNamesWhoModifiedAMessage(t *testing.T) {
	o := tinyOptions(Micro, "zerocopy")
	o.CheckSharing = CountsOptions().CheckSharing
	o.Extra = func(_ string, _ counters.Set, wire []byte) { wire[len(wire)/2] ^= 1 }
	r, err := Run(t.Context(), o)
	if err != nil || !strings.Contains(r.Runs[0].Unusable, "modified by consumer bench.") {
		t.Errorf("%v, %+v", err, r.Runs)
	}
}

func TestRecycledWorkloadIsTheSame(t *testing.T) {
	w := DefaultOptions().workload(20, 4)
	recycled := w.withRecycledPayloads(4)
	for first := 0; first < 24; first += 4 {
		if payloadDigest(recycled.messages(first, first+4)) != payloadDigest(w.messages(first, first+4)) {
			t.Errorf("messages from %d on differ", first)
		}
	}
}

// Modifying a message's shared wire bytes must invalidate the run, even if another Target wraps the built-in one. The
// test uses the relay's baseline path, where no check but Options.CheckSharing can detect the change.
func TestWrappedTargetReportsModifiedMessage(t *testing.T) {
	o := tinyOptions(Micro, "baseline")
	o.CheckSharing = true
	o.Extra = func(_ string, _ counters.Set, wire []byte) { wire[len(wire)/2] ^= 1 }
	arm := o.arms()[0]
	o.Arms = []Arm{{Series: arm.Series, Target: func(n NodeOptions) Target { return struct{ Target }{arm.Target(n)} }}}
	r, err := Run(t.Context(), o)
	if err != nil || !strings.Contains(r.Runs[0].Unusable, "modified by consumer bench.") {
		t.Errorf("%v, %+v", err, r.Runs)
	}
}

// stageSink makes a stage's allocation escape to the heap.
var stageSink []byte

// The receiver B can deliver a message before the publisher A has run its own stages. The measurement must wait for
// both nodes, or it would miss part of A's cost.
func TestSlowStageIsMeasuredOnEitherNode(t *testing.T) {
	const delay, size = 5 * time.Millisecond, 1 << 20
	for _, slowNode := range []string{"A", "B"} {
		o := smallOptions(Macro)
		o.Paths, o.Runs, o.Messages = []string{"zerocopy"}, 1, 40
		o.Profile = Profile{Sizes: []int{1000}, Mix: []int{100}}
		o.Extra = func(node string, _ counters.Set, _ []byte) {
			if node == slowNode {
				stageSink = make([]byte, size)
				for began := time.Now(); time.Since(began) < delay; {
					clear(stageSink)
				}
			}
		}
		r := mustRun(t, o)
		seconds := r.Sample(r.Runs[0], verdict.WallTime, 0)
		allocated := r.Sample(r.Runs[0], verdict.Allocated, 0)
		if seconds < delay.Seconds() || allocated < float64(len(stageSink)) {
			t.Errorf("node %s: a message took %.2f ms and %.0f bytes, but its stage alone takes %v and %d", slowNode, seconds*1e3, allocated, delay, size)
		}
	}
}
