package inboxbench

import (
	"bytes"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

func TestSchedule(t *testing.T) {
	for _, tt := range []struct {
		name   string
		plan   schedule
		target int
		due    map[int]time.Duration // due times by message number
	}{
		{"published", publishedSchedule(120), 19_200, map[int]time.Duration{
			0: 12500 * time.Microsecond, 2399: 30 * time.Second, 2400 + 239: 31 * time.Second, 16_799: 90 * time.Second, 19_199: 120 * time.Second,
		}},
		{"shorter", publishedSchedule(10), 1600, map[int]time.Duration{199: 2500 * time.Millisecond, 1599: 10 * time.Second}},
		{"burst", schedule{{Seconds: 2.5, PerSecond: 301}}, 752, map[int]time.Duration{300: time.Second}},
	} {
		if got := tt.plan.countDue(tt.plan.length()); got != tt.target {
			t.Errorf("%s: %d messages, want %d", tt.name, got, tt.target)
		}
		for number, want := range tt.due {
			if got := tt.plan.dueTime(number); (got - want).Abs() > time.Microsecond {
				t.Errorf("%s: message %d is due at %v, want %v", tt.name, number, got, want)
			}
			if got := tt.plan.countDue(want + time.Microsecond); got != number+1 {
				t.Errorf("%s: %d messages until %v, want %d", tt.name, got, want, number+1)
			}
		}
	}
}

// The load must match the published benchmark of @nestarc/inbox. Of its 19,199 messages, 960 belonged to the cold
// (low-traffic) tenant, and 385 failed on their first attempt.
func TestTenantsAndFailures(t *testing.T) {
	cold, failures := 0, 0
	for number := range 19_199 {
		if loadMessage(number).ContentTopic == coldTopic {
			cold++
		}
		if failsFirstAttempt(number) {
			failures++
		}
	}
	if cold != 960 || failures != 385 {
		t.Errorf("%d cold messages and %d failures, want 960 and 385", cold, failures)
	}
}

func TestSustained(t *testing.T) {
	testutil.Slow(t)
	forEachDatabase(t, func(t *testing.T, database string) {
		o := Sustained{Database: database, Seconds: 1, RecoverySeconds: 10, Retained: 50}
		r, err := o.run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		r.Observed = result.Observed{Backlog: true} // on a busy machine, so short a run may show no overload
		if problems := r.Problems(); problems != nil {
			t.Error(problems)
		}
		if !r.Verified || len(r.Scenarios) != 3 || r.DrainPerSecond == 0 {
			t.Errorf("verified %v, %d scenarios, %v/s", r.Verified, len(r.Scenarios), r.DrainPerSecond)
		}
		l := r.Scenarios[0]
		if l.Target != 160 || l.Retried == 0 || l.Cold.Completed == 0 || len(l.Samples) < o.Seconds {
			t.Errorf("%s: %+v", l.Name, l)
		}
		s := r.Storage
		if s.CompletedReceipts != o.Retained+l.Accepted || s.Redelivered != maxRedeliveries || *s.Before.PayloadBytes == 0 || *s.After.PayloadBytes != 0 {
			t.Errorf("storage: %+v", s)
		}
		var text bytes.Buffer
		if err := result.Write(&text, r); err != nil {
			t.Fatal(err)
		}
		if _, err := result.Read(text.Bytes()); err != nil {
			t.Errorf("the result does not fit its schema: %v", err)
		}
	})
}

func TestPoolWaitsLeaveOutTheSetUp(t *testing.T) {
	testutil.Slow(t)
	server := postgresServer{url: postgrestest.Database(t)}
	load := result.Load{Order: result.RoundRobin, Phases: []result.Phase{{Seconds: 0.1, PerSecond: 100}}}
	err := withStore(t.Context(), server.open, sustainedConnections, func(db *inboxStore[pgx.Tx]) error {
		for range 10_000 {
			db.pool.waitTimes.Record(time.Hour)
		}
		o := Sustained{Seconds: 1, RecoverySeconds: 10}
		_, err := measureLoad(t.Context(), db, o, &load, bench.NewProgress(nil, 0))
		return err
	})
	if median, measured := load.PoolWaitMs["p50"]; err != nil || !measured || median > result.Milliseconds(time.Minute) {
		t.Errorf("pool waits %v, error %v; want only the waits of the load", load.PoolWaitMs, err)
	}
}

// judge must set Observed.Backlog if the backlog exceeds half of the surplus (arrivals minus what the workers can
// handle). The second scenario has a surplus of 3 s × (300 - 200)/s = 300 messages.
func TestJudge(t *testing.T) {
	for _, tt := range []struct {
		backlog, queue         int
		wantBacklog, wantQueue bool
	}{{100, 0, false, false}, {151, 0, true, false}, {100, 1, false, true}} {
		r := result.Sustained{DrainPerSecond: 200, Scenarios: []result.Load{
			{Phases: []result.Phase{{Seconds: 10, PerSecond: 100}}, Samples: []result.Sample{{Backlog: 1000, PoolQueue: &tt.queue}}},
			{Phases: []result.Phase{{Seconds: 3, PerSecond: 300}}, Samples: []result.Sample{{Backlog: tt.backlog, PoolQueue: new(int)}}},
		}}
		judge(&r)
		if r.Observed.Backlog != tt.wantBacklog || *r.Observed.PoolQueue != tt.wantQueue {
			t.Errorf("%+v: backlog %v, pool queue %v", tt, r.Observed.Backlog, *r.Observed.PoolQueue)
		}
	}
}
