package bench

import (
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

func TestParseLink(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for text, want := range map[string]linkRange{
		"0": {}, "30ms": {30 * ms, 30 * ms, 0}, "20-50ms,20Mbit": {20 * ms, 50 * ms, 20e6}, "500us-1s,1.5Gbit": {ms / 2, time.Second, 1.5e9},
	} {
		if got, err := parseLink(text); got != want || err != nil {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"20", "20Mbit", "-5ms", "50-20ms", "2s", "20ms,", "20ms,20", "20ms,20MB", "20ms,0Mbit", "20ms,1.2.3Mbit"} {
		if _, err := parseLink(text); err == nil || !strings.Contains(err.Error(), "--link") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// On a simulated link, messages must take at least the link's delay, and WireBytes must be the size of the received
// copies plus some framing.
func TestLink(t *testing.T) {
	const size, delay = 5000, 5 * time.Millisecond
	o := smallMesh("zerocopy", PathRaw)
	o.Scenarios, o.Nodes, o.Degree, o.Link = []string{Macro, Mesh}, 4, 3, "5ms,100Mbit"
	o.Profile = Profile{Sizes: []int{size}, Mix: []int{100}}
	r := mustRun(t, o)
	for _, run := range r.Runs {
		copies := 1.0
		if run.Scenario == Mesh {
			copies = r.Sample(run, verdict.CopiesReceived, 0)
		}
		if wire := r.Sample(run, verdict.WireBytes, 0); !(wire > copies*size && wire < 1.3*copies*size) {
			t.Errorf("%s: %v bytes on the wire for %v copies", run.Name(), wire, copies)
		}
		if p50 := r.Sample(run, verdict.MessageTime, 50); !(p50 > delay.Seconds()) {
			t.Errorf("%s: a message takes %v", run.Name(), p50)
		}
	}
	if r.Settings["link"] != o.Link {
		t.Errorf("settings %v", r.Settings)
	}
}
