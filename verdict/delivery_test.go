package verdict

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/verdict/inbox"
)

func TestReadDelivery(t *testing.T) {
	baseline := must(os.ReadFile("../docs/benchmarks/inbox-postgres.json"))
	sustained := must(os.ReadFile("../docs/benchmarks/sustained-sqlite-1.json"))
	fresh, load := must(inbox.Read(baseline)).Baseline[0].Scenarios[0], must(inbox.Read(sustained)).Sustained[0].Scenarios[0]
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(sustained, &fields); err != nil {
		t.Fatal(err)
	}
	sortedKeys := must(json.Marshal(fields))
	for _, tt := range []struct {
		text   []byte
		of     Series
		metric string
		want   float64
	}{
		{baseline, Series{fresh.Name, "accept"}, Rate, fresh.Accept.RequestsPerSecond},
		{baseline, Series{fresh.Name, "accept"}, "latency p99", fresh.Accept.LatencyMs["p99"] / 1000},
		{baseline, Series{fresh.Name, "worker"}, Rate, fresh.Worker.CompletedPerSecond},
		{baseline, Series{fresh.Name, "worker"}, Effects, 1},
		{sustained, Series{load.Name, "worker"}, "cold tenant latency p95", load.Cold.CompletionMs["p95"] / 1000},
		{sortedKeys, Series{load.Name, "worker"}, "recovery time", load.RecoveryMs / 1000},
	} {
		r := must(Read(tt.text))
		if got := r.Values(tt.of, tt.metric, Where{}); len(got) == 0 || math.Abs(got[0]-tt.want) > 1e-9*tt.want {
			t.Errorf("%s, %s: got %v, want %v", tt.of.Name(), tt.metric, got, tt.want)
		}
	}
	for _, text := range [][]byte{baseline, sustained} {
		r := must(Read(bytes.Replace(text, []byte(`"verified": true`), []byte(`"verified": false`), 1)))
		if len(r.Runs) == 0 || slices.ContainsFunc(r.Runs, func(run Run) bool { return (run.Number == 1) != (run.Unusable != "") }) {
			t.Errorf("want exactly the unverified run invalid: %+v", r.Runs)
		}
	}
}
