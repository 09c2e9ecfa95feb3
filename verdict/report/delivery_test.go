package report

import (
	"bytes"
	"math"
	"testing"
	"time"

	"github.com/msgpath/msgpath/verdict/inbox"
)

// delivery returns a page with made-up results of the baseline and sustained delivery benchmarks. Two runs are on
// PostgreSQL, and one is on SQLite, which has no connection pool and no vacuum.
func delivery(t *testing.T) Page {
	var r inbox.Results
	for i := range 3 {
		b, s := inbox.Published().Baseline[i%2], inbox.Published().Sustained[i%2]
		b.MeasuredAt = time.Date(2026, 12, 1, 12, i, 0, 0, time.UTC)
		s.MeasuredAt = b.MeasuredAt
		e := inbox.Environment{
			Go: "go1.26.8", Platform: "linux", Arch: "amd64", CPUModel: "Example", HostLogicalCPUs: 2, Postgres: "PostgreSQL 17.2 on x86_64",
			Driver: "pgx 5.7", Storage: "private server on disk, over a socket", ServerLimits: "none: the system does not allow it",
			Durability: map[string]string{"fsync": "on", "synchronous_commit": "on"},
		}
		if i == 2 {
			e.SQLite, e.Postgres, e.Driver, e.ServerLimits = "3.50", "", "modernc.org/sqlite 1.40", ""
			e.Storage, e.Durability = "file on disk", map[string]string{"journal_mode": "WAL", "synchronous": "FULL"}
			s.Metadata.HeldConnections, s.Metadata.Vacuum, s.Observed.PoolQueue = 0, "", nil
		}
		b.Metadata.Environment, s.Metadata.Environment = e, e
		b.Controls = []inbox.Control{{
			Name: "accept by 64 callers", Control: "one autocommitted INSERT for each message", LeastGain: 3,
			Measured: inbox.Measured{PerSecond: 12000 + 1000*float64(i), LatencyMs: inbox.Latency{"p95": 8}},
			Simpler:  inbox.Measured{PerSecond: 3500, LatencyMs: inbox.Latency{"p95": 21}},
		}}
		s.Scenarios = []inbox.Load{loadScenario(inbox.PublishedSchedule, 1+0.1*float64(i), i < 2), loadScenario(inbox.Burst, 4+float64(i), i < 2), loadScenario(inbox.BurstInOrder, 4+float64(i), i < 2)}
		s.Scenarios[2].Cold.CompletionMs = inbox.Latency{"p95": 31000}
		r.Baseline, r.Sustained = append(r.Baseline, b), append(r.Sustained, s)
	}
	var file bytes.Buffer
	if err := inbox.Write(&file, r.Sustained...); err != nil { // Write computes the peaks
		t.Fatal(err)
	}
	sustained, err := inbox.Read(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	return Page{Delivery: inbox.Results{Baseline: r.Baseline, Sustained: sustained.Sustained}}
}

// loadScenario returns a scenario whose backlog grows from second 30 to second 90, and then shrinks.
func loadScenario(name string, factor float64, pool bool) inbox.Load {
	l := inbox.Published().Sustained[0].Scenarios[0]
	l.Name, l.Order, l.Cold.CompletionMs = name, inbox.RoundRobin, inbox.Latency{"p95": 900 * factor}
	for second := range 180 {
		at := float64(second)
		s := inbox.Sample{Second: at, Backlog: int(factor * max(0, min(160*(at-30), 9600-100*(at-90)))), AcceptMs: inbox.Latency{"p95": factor * (4 + 2*math.Sin(at/9))}}
		if pool {
			s.PoolQueue = new(max(0, int(6-math.Abs(at-60)/3)))
		}
		l.Samples = append(l.Samples, s)
	}
	if !pool {
		l.PoolWaitMs, l.Peaks.PoolQueue, l.Peaks.PoolQueueSeconds = nil, nil, nil
	}
	return l
}
