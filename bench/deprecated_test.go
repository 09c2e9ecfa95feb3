package bench

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/locktest"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// wantCount checks that series has one valid run and, if this build has counters, that metric matches msgpath.lock.
func wantCount(t *testing.T, r verdict.Record, series verdict.Series, metric string) {
	t.Helper()
	want := locktest.Count(t, series, "", metric)
	if len(r.RunsOf(series)) != 1 {
		t.Fatalf("no valid run of %s in %+v", series.Name(), r.Runs)
	}
	if got := r.Values(series, metric, verdict.Where{}); counters.Enabled && !slices.Equal(got, []float64{want}) {
		t.Errorf("%s: %s = %v, want %v", series.Name(), metric, got, want)
	}
}

func minimalOptions() Options {
	o := DefaultOptions()
	o.Messages, o.Runs, o.WarmupMicro, o.WarmupMacro = 4, 1, 1, 1
	return o
}

func TestDeprecatedRunArms(t *testing.T) {
	r, err := RunArms(t.Context(), minimalOptions(), []Arm{PathArm(Micro, relay.PathZerocopy), PathArm(Macro, relay.PathEnvelope)})
	if err != nil || len(r.Runs) != 2 {
		t.Fatalf("%d runs, %v; want 2", len(r.Runs), err)
	}
	wantCount(t, r, verdict.Series{Scenario: Micro, Path: "zerocopy"}, "decodes/msg")
	wantCount(t, r, verdict.Series{Scenario: Macro, Path: "envelope"}, "decodes/msg")
	if _, err := RunArms(t.Context(), minimalOptions(), nil); err == nil {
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

func TestDeprecatedFields(t *testing.T) {
	o := minimalOptions()
	o.Scenarios, o.Paths, o.FilterPeers = []string{Micro}, []string{"zerocopy"}, 1
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	light := verdict.Series{Scenario: Micro, Path: "zerocopy" + verdict.LightSuffix}
	wantCount(t, r, light, "copies/msg")
	if o.FilterPeers = MaxFilterPeers + 1; o.Validate() == nil {
		t.Error("too many FilterPeers are valid")
	}
	for _, newTarget := range []func(NodeOptions) Target{NewMicro, NewMacro} {
		got := newTarget(NodeOptions{Reach: relay.PathEnvelope, FilterPeers: 2}).(*nodesTarget).options
		if got.Path != relay.PathEnvelope || got.LightPeers != 2 {
			t.Errorf("path %v with %d light clients, want envelope with 2", got.Path, got.LightPeers)
		}
	}
}

func TestDeprecatedWorkload(t *testing.T) {
	w := NewWorkload(1, Profile{Sizes: []int{100, 300}, Mix: []int{50, 50}}, PubsubTopic, 4, time.Unix(1, 0), 7)
	if last, _ := PayloadIndex(w.Messages[3].GetPayload()); last != 10 || w.First != 7 || w.PayloadBytes() != 800 {
		t.Errorf("messages %d to %d with %d bytes, want 7 to 10 with 800", w.First, last, w.PayloadBytes())
	}
	if id := CheapID(w.Topic, []byte("head0123456789abcdeftail")); id != "0123456789abcdef" {
		t.Errorf("CheapID = %q", id)
	}
}

func TestDeprecatedWarmAndCold(t *testing.T) {
	const size = 8 << 20
	var start, warmed, cooled runtime.MemStats
	runtime.ReadMemStats(&start)
	Warm(size)
	runtime.ReadMemStats(&warmed)
	Cold()
	runtime.ReadMemStats(&cooled)
	if touched := warmed.TotalAlloc - start.TotalAlloc; touched < size || cooled.NumForcedGC == warmed.NumForcedGC {
		t.Errorf("Warm touched %d of %d bytes; Cold forced %d collections", touched, size, cooled.NumForcedGC-warmed.NumForcedGC)
	}
}

func TestDeprecatedLatencies(t *testing.T) {
	all, part := NewLatencies(), NewLatencies()
	for d := range time.Duration(100) {
		part.Record(d + 1)
	}
	all.Add(part)
	part.Reset()
	if all.P50() != 50 || all.P99() != 99 || part.Count() != 0 {
		t.Errorf("p50 %d, p99 %d, %d left after Reset", all.P50(), all.P99(), part.Count())
	}
	var text strings.Builder
	if err := all.Print(&text); err != nil || !strings.Contains(text.String(), "Percentile") {
		t.Errorf("Print: %v\n%s", err, &text)
	}
}
