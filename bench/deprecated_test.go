package bench

import (
	"slices"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// wantCount checks that a series has one valid run, and its count in an instrumented build.
func wantCount(t *testing.T, r verdict.Record, of verdict.Series, metric string, want float64) {
	t.Helper()
	if len(r.RunsOf(of)) != 1 {
		t.Fatalf("no valid run of %s in %+v", of.Name(), r.Runs)
	}
	if got := r.Values(of, metric, verdict.Where{}); counters.Enabled && !slices.Equal(got, []float64{want}) {
		t.Errorf("%s: %s = %v, want %v", of.Name(), metric, got, want)
	}
}

func tinyOptions() Options {
	o := DefaultOptions()
	o.Messages, o.Runs, o.WarmupMicro, o.WarmupMacro = 4, 1, 1, 1
	return o
}

func TestDeprecatedRunArms(t *testing.T) {
	r, err := RunArms(t.Context(), tinyOptions(), []Arm{PathArm(Micro, relay.PathZerocopy), PathArm(Macro, relay.PathEnvelope)})
	if err != nil || len(r.Runs) != 2 {
		t.Fatalf("%d runs, %v; want 2", len(r.Runs), err)
	}
	wantCount(t, r, verdict.Series{Scenario: Micro, Path: "zerocopy"}, "decodes/msg", 1)
	wantCount(t, r, verdict.Series{Scenario: Macro, Path: "envelope"}, "decodes/msg", 3)
	if _, err := RunArms(t.Context(), tinyOptions(), nil); err == nil {
		t.Error("no arms, and no error")
	}
}

func TestDeprecatedPayloadIndex(t *testing.T) {
	if index, ok := PayloadIndex([]byte{6: 1, 7: 2, 8: 9}); index != 258 || !ok {
		t.Errorf("PayloadIndex = %d, %v, want 258", index, ok)
	}
	if _, ok := PayloadIndex(make([]byte, 7)); ok {
		t.Error("7 bytes hold an index")
	}
}
