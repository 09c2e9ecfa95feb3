package deliverytest

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/testutil"
)

// A model is a queue together with the messages that must be in it.
type model[Tx any] struct {
	*queue[Tx]
	tenants  []string
	messages map[int64]*modelMessage
	tokens   []int64 // tokens of all claims so far
}

// modelMessage is the expected state of one message.
type modelMessage struct {
	entry     delivery.Entry
	state     delivery.State
	token     int64 // token of the claim to which the message belongs, or 0
	expired   bool  // whether the lease of the message has expired
	later     bool  // whether the message becomes due only after the test has ended
	attempts  int
	abandoned bool // the Claimed.Abandoned of the next claim, unless a lease expires first
	purged    bool
	history   []string
}

// exerciseModel puts, claims, crashes and repairs in any order, and compares the queue with a
// model after each step.
func exerciseModel[Tx any](q *queue[Tx]) {
	checks := flag.Lookup("rapid.checks")
	if !testutil.SlowEnabled() && checks.Value.String() == checks.DefValue {
		q.check("do fewer checks", checks.Value.Set("12"))
		defer func() { q.check("do all checks", checks.Value.Set(checks.DefValue)) }()
	}
	// Status reads every queue after each step, so the runs reuse two queues in turn instead of creating one each.
	// Each run has tenants of its own.
	var passedRuns []*model[Tx]
	runs := 0
	rapid.Check(q.T, func(t *rapid.T) {
		runs++
		m := &model[Tx]{
			tenants:  []string{fmt.Sprint("a", runs), fmt.Sprint("b", runs)},
			messages: make(map[int64]*modelMessage),
		}
		if len(passedRuns) < 2 {
			m.queue = newQueue(t, q.backend, q.db, fmt.Sprint(q.Name(), runs))
		} else {
			old := passedRuns[0]
			m.queue, passedRuns = old.queue, passedRuns[1:]
			m.T = t
			m.forceComplete(m.id, slices.Collect(maps.Keys(old.messages))...)
			m.waitForClockTick()
			m.purge(0, 100)
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": m.drawPut, "claim": m.drawClaim, "renew": m.drawRenew, "settle": m.drawSettle,
			"operate": func(t *rapid.T) {
				rapid.SampledFrom([]func(*rapid.T){m.drawRequeue, m.drawReplay, m.drawComplete, m.drawPurge}).Draw(t, "operation")(t)
			},
			"": func(*rapid.T) { m.requireSame() },
		})
		passedRuns = append(passedRuns, m)
	})
}

func (m *model[Tx]) drawPut(t *rapid.T) {
	var all []delivery.Entry
	for range rapid.IntRange(1, 5).Draw(t, "entries") {
		e := entry(rapid.SampledFrom(m.tenants).Draw(t, "tenant"), rapid.IntRange(1, 8).Draw(t, "number"))
		e.Fingerprint[0] += rapid.SampledFrom([]byte{0, 0, 0, 1}).Draw(t, "other content")
		all = append(all, e)
	}
	for i, r := range m.put(all...) {
		e := all[i]
		knownID := int64(0)
		for id, old := range m.messages {
			if old.entry.Tenant == e.Tenant && old.entry.Identity == e.Identity {
				knownID = id
			}
		}
		want := delivery.Receipt{Answer: delivery.Accepted, ID: r.ID, At: r.At}
		if knownID == 0 {
			m.messages[r.ID] = &modelMessage{entry: e}
		} else {
			old := m.messages[knownID]
			want.Answer = delivery.Duplicate
			want.ID = knownID
			want.State = old.state
			if old.entry.Fingerprint != e.Fingerprint {
				want.Answer = delivery.Conflict
			}
		}
		if r != want {
			t.Fatalf("entry %d has receipt %+v, want %+v", i, r, want)
		}
	}
}

func (m *model[Tx]) drawClaim(t *rapid.T) {
	due := 0
	for _, w := range m.messages {
		if w.due() {
			due++
		}
	}
	limit := rapid.IntRange(1, 6).Draw(t, "limit")
	if due == 0 {
		m.requireNoneDue()
		return
	}
	token, claimed := m.waitAndClaim(min(limit, due), longLease)
	m.tokens = append(m.tokens, token)
	for _, c := range claimed {
		w := m.messages[c.ID]
		if w == nil || !w.due() {
			t.Fatalf("claimed %d, which is not due", c.ID)
		}
		if w.token != 0 {
			w.history = append(w.history, fmt.Sprint("lease expired ", w.attempts))
			w.abandoned = true
		}
		w.attempts++
		if c.Attempt != w.attempts || c.Abandoned != w.abandoned || string(c.Data) != string(w.entry.Data) {
			t.Fatalf("claimed %+v, want %+v", c, *w)
		}
		w.token = token
		w.expired, w.abandoned = false, false
	}
}

func (w *modelMessage) due() bool {
	return w.state == delivery.StatePending && !w.later && (w.token == 0 || w.expired)
}

// drawToken returns the token of one of the last three claims. That claim may have lost its messages.
func (m *model[Tx]) drawToken(t *rapid.T) int64 {
	if len(m.tokens) == 0 {
		t.Skip("nothing was claimed")
	}
	return rapid.SampledFrom(m.tokens[max(0, len(m.tokens)-3):]).Draw(t, "token")
}

// drawIDs returns some of the messages.
func (m *model[Tx]) drawIDs(t *rapid.T) (some []int64) {
	for _, id := range slices.Sorted(maps.Keys(m.messages)) {
		if rapid.Bool().Draw(t, fmt.Sprint("message ", id)) {
			some = append(some, id)
		}
	}
	return some
}

// drawRenew renews a claim, or lets it expire as if its worker had crashed.
func (m *model[Tx]) drawRenew(t *rapid.T) {
	token := m.drawToken(t)
	crash := rapid.Bool().Draw(t, "crash")
	lease := longLease
	if crash {
		lease = instantLease
	}
	m.check("renew", m.db.Renew(t.Context(), token, lease))
	for _, w := range m.messages {
		if w.token == token {
			w.expired = crash
		}
	}
}

func (m *model[Tx]) drawSettle(t *rapid.T) {
	token := m.drawToken(t)
	var outcomes []delivery.Outcome
	var owned []int64
	some := m.drawIDs(t)
	for _, id := range some {
		o := delivery.Outcome{
			ID:     id,
			Action: rapid.SampledFrom([]delivery.Action{delivery.Done, delivery.Retry, delivery.Bury, delivery.Release}).Draw(t, "action"),
			After:  rapid.SampledFrom([]time.Duration{0, 0, time.Hour}).Draw(t, "after"), Reason: "reason",
			Abandoned: rapid.Bool().Draw(t, "abandoned"),
		}
		outcomes = append(outcomes, o)
		w := m.messages[id]
		if w.token != token {
			continue
		}
		owned = append(owned, id)
		w.token = 0
		w.later = o.After > 0
		switch o.Action {
		case delivery.Done:
			w.state = delivery.StateCompleted
		case delivery.Retry:
			w.history = append(w.history, fmt.Sprintf("failed %d: reason", w.attempts))
		case delivery.Bury:
			w.state = delivery.StateDead
			w.history = append(w.history, fmt.Sprintf("dead %d: reason", w.attempts))
		case delivery.Release:
			w.attempts--
			w.abandoned = o.Abandoned
		}
	}
	m.transact(func(tx Tx) {
		if held := m.holdIn(tx, token, some...); !slices.Equal(held, owned) {
			t.Fatalf("held %v, want %v", held, owned)
		}
		m.check("settle", m.db.Settle(t.Context(), tx, token, outcomes))
	})
}

func (m *model[Tx]) drawRequeue(t *rapid.T) {
	some := m.drawIDs(t)
	n, err := m.db.Requeue(t.Context(), m.id, some, "repaired")
	m.check("requeue", err)
	m.requireChanged(n, some, func(w *modelMessage) bool {
		if w.state != delivery.StateDead {
			return false
		}
		w.restart("requeued: repaired")
		return true
	})
}

func (m *model[Tx]) drawReplay(t *rapid.T) {
	some := m.drawIDs(t)
	n, err := m.db.Replay(t.Context(), m.id, some, "wrong")
	m.check("replay", err)
	m.requireChanged(n, some, func(w *modelMessage) bool {
		if w.state != delivery.StateCompleted || w.purged {
			return false
		}
		w.restart("replayed: wrong")
		return true
	})
}

// restart makes a dead or completed message due again, and adds event to its history.
func (w *modelMessage) restart(event string) {
	w.history = append(w.history, event)
	w.state = delivery.StatePending
	w.attempts = 0
	w.token = 0
	w.later, w.abandoned = false, false
}

func (m *model[Tx]) drawComplete(t *rapid.T) {
	some := m.drawIDs(t)
	n, err := m.db.Complete(t.Context(), m.id, some)
	m.check("complete", err)
	m.requireChanged(n, some, func(w *modelMessage) bool {
		wasIncomplete := w.state != delivery.StateCompleted
		w.state, w.token = delivery.StateCompleted, 0
		return wasIncomplete
	})
}

func (m *model[Tx]) drawPurge(*rapid.T) {
	m.waitForClockTick()
	m.requireChanged(m.purge(0, 100), slices.Collect(maps.Keys(m.messages)), func(w *modelMessage) bool {
		if w.state != delivery.StateCompleted || w.purged {
			return false
		}
		w.purged, w.history = true, nil
		return true
	})
}

// requireChanged calls change for the model's messages with the ids in some. It requires that change returns true for
// n of them, where n is the number that the database has reported as changed.
func (m *model[Tx]) requireChanged(n int, some []int64, change func(*modelMessage) bool) {
	m.Helper()
	want := 0
	for _, id := range some {
		if change(m.messages[id]) {
			want++
		}
	}
	if n != want {
		m.Fatalf("%d messages have changed, want %d", n, want)
	}
}

// requireSame compares the database with the model: the numbers of pending and dead messages, and the state, attempts
// and history of those that were attempted.
func (m *model[Tx]) requireSame() {
	pending, dead := 0, 0
	want := make(map[int64]string)
	for id, w := range m.messages {
		switch w.state {
		case delivery.StatePending:
			pending++
		case delivery.StateDead:
			dead++
		case delivery.StateCompleted:
			continue
		}
		if w.attempts > 0 {
			want[id] = fmt.Sprint(w.state, w.attempts, w.history)
		}
	}
	if s := m.status(); s.Pending != pending || s.Dead != dead {
		m.Fatalf("got status %+v, want %d pending and %d dead", s, pending, dead)
	}
	got := make(map[int64]string)
	for _, state := range []delivery.State{delivery.StatePending, delivery.StateDead} {
		for _, s := range m.stuck(state == delivery.StateDead) {
			if s.Attempts > 0 {
				got[s.ID] = fmt.Sprint(state, s.Attempts, m.describeHistory(s.History))
			}
		}
	}
	if !maps.Equal(got, want) {
		m.Fatalf("got attempted messages %v, want %v", got, want)
	}
}
