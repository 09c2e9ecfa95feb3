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

// A model is the state of a model-based test: a real queue in the database, and the messages that it should contain.
type model[Tx any] struct {
	*queue[Tx]
	tenants  []string
	messages map[int64]*modelMessage // by message id
	tokens   []int64                 // tokens of all claims so far
}

// modelMessage is the expected state of one message.
type modelMessage struct {
	entry     delivery.Entry
	state     delivery.State
	token     int64 // token of the claim to which the message belongs, or 0
	expired   bool  // whether the lease of the message has expired
	later     bool  // whether the message is delayed by an hour, and so is not due during the test
	attempts  int
	abandoned bool // what the next claim must report as Claimed.Abandoned; an expired lease makes that true
	purged    bool
	history   []string
}

// exerciseModel applies random operations to a queue: Put, Claim, Renew, Settle, simulated crashes of workers, and an
// operator's commands. After each operation it compares the queue with a model.
func exerciseModel[Tx any](q *queue[Tx]) {
	checks := flag.Lookup("rapid.checks")
	if !testutil.SlowEnabled() && checks.Value.String() == checks.DefValue {
		q.check("do fewer checks", checks.Value.Set("12"))
		defer func() { q.check("do all checks", checks.Value.Set(checks.DefValue)) }()
	}
	// rapid calls the function below once for each run. Every operation is followed by Database.Status, which reads all
	// queues, so a new queue for each run would be slow. The runs therefore take turns with two queues. Each run uses
	// new tenants, so that its messages are not duplicates of those of an earlier run.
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
			m.queue = old.queue
			passedRuns = passedRuns[1:]
			m.T = t
			m.forceComplete(m.id, slices.Collect(maps.Keys(old.messages))...)
			m.waitForClockTick()
			m.purge(0, 100)
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": m.drawPut, "claim": m.drawClaim, "renew": m.drawRenew, "settle": m.drawSettle,
			"operate": func(t *rapid.T) {
				commands := []func(*rapid.T){m.drawRequeue, m.drawReplay, m.drawComplete, m.drawPurge}
				command := rapid.SampledFrom(commands).Draw(t, "operation")
				command(t)
			},
			"": func(*rapid.T) { m.requireSame() },
		})
		passedRuns = append(passedRuns, m)
	})
}

// drawPut stores random entries, and compares their receipts with the model. Like the other actions that are passed to
// rapid's Repeat, it draws its arguments from t, and applies the operation to both the database and the model.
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
	for _, msg := range m.messages {
		if msg.due() {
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
		msg := m.messages[c.ID]
		if msg == nil || !msg.due() {
			t.Fatalf("claimed %d, which is not due", c.ID)
		}
		if msg.token != 0 {
			msg.history = append(msg.history, fmt.Sprint("lease expired ", msg.attempts))
			msg.abandoned = true
		}
		msg.attempts++
		if c.Attempt != msg.attempts || c.Abandoned != msg.abandoned || string(c.Data) != string(msg.entry.Data) {
			t.Fatalf("claimed %+v, want %+v", c, *msg)
		}
		msg.token = token
		msg.expired, msg.abandoned = false, false
	}
}

func (msg *modelMessage) due() bool {
	return msg.state == delivery.StatePending && !msg.later && (msg.token == 0 || msg.expired)
}

// drawToken returns the token of one of the last three claims, chosen at random. Its messages may have been settled
// or taken over since.
func (m *model[Tx]) drawToken(t *rapid.T) int64 {
	if len(m.tokens) == 0 {
		t.Skip("nothing was claimed")
	}
	return rapid.SampledFrom(m.tokens[max(0, len(m.tokens)-3):]).Draw(t, "token")
}

// drawIDs returns the ids of a random subset of the model's messages.
func (m *model[Tx]) drawIDs(t *rapid.T) (ids []int64) {
	for _, id := range slices.Sorted(maps.Keys(m.messages)) {
		if rapid.Bool().Draw(t, fmt.Sprint("message ", id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// drawRenew either renews the leases of a claim, or makes them expire as if the worker had crashed.
func (m *model[Tx]) drawRenew(t *rapid.T) {
	token := m.drawToken(t)
	crash := rapid.Bool().Draw(t, "crash")
	lease := longLease
	if crash {
		lease = instantLease
	}
	m.check("renew", m.db.Renew(t.Context(), token, lease))
	for _, msg := range m.messages {
		if msg.token == token {
			msg.expired = crash
		}
	}
}

func (m *model[Tx]) drawSettle(t *rapid.T) {
	token := m.drawToken(t)
	var outcomes []delivery.Outcome
	var owned []int64
	ids := m.drawIDs(t)
	for _, id := range ids {
		o := delivery.Outcome{
			ID:     id,
			Action: rapid.SampledFrom([]delivery.Action{delivery.Done, delivery.Retry, delivery.Bury, delivery.Release}).Draw(t, "action"),
			After:  rapid.SampledFrom([]time.Duration{0, 0, time.Hour}).Draw(t, "after"), Reason: "reason",
			Abandoned: rapid.Bool().Draw(t, "abandoned"),
		}
		outcomes = append(outcomes, o)
		msg := m.messages[id]
		if msg.token != token {
			continue
		}
		owned = append(owned, id)
		msg.token = 0
		msg.later = o.After > 0
		switch o.Action {
		case delivery.Done:
			msg.state = delivery.StateCompleted
		case delivery.Retry:
			msg.history = append(msg.history, fmt.Sprintf("failed %d: reason", msg.attempts))
		case delivery.Bury:
			msg.state = delivery.StateDead
			msg.history = append(msg.history, fmt.Sprintf("dead %d: reason", msg.attempts))
		case delivery.Release:
			msg.attempts--
			msg.abandoned = o.Abandoned
		}
	}
	m.transact(func(tx Tx) {
		if held := m.holdIn(tx, token, ids...); !slices.Equal(held, owned) {
			t.Fatalf("held %v, want %v", held, owned)
		}
		m.check("settle", m.db.Settle(t.Context(), tx, token, outcomes))
	})
}

func (m *model[Tx]) drawRequeue(t *rapid.T) {
	ids := m.drawIDs(t)
	n, err := m.db.Requeue(t.Context(), m.id, ids, "repaired")
	m.check("requeue", err)
	m.requireChanged(n, ids, func(msg *modelMessage) bool {
		if msg.state != delivery.StateDead {
			return false
		}
		msg.restart("requeued: repaired")
		return true
	})
}

func (m *model[Tx]) drawReplay(t *rapid.T) {
	ids := m.drawIDs(t)
	n, err := m.db.Replay(t.Context(), m.id, ids, "wrong")
	m.check("replay", err)
	m.requireChanged(n, ids, func(msg *modelMessage) bool {
		if msg.state != delivery.StateCompleted || msg.purged {
			return false
		}
		msg.restart("replayed: wrong")
		return true
	})
}

// restart makes a dead or completed message due again, and adds event to its history.
func (msg *modelMessage) restart(event string) {
	msg.history = append(msg.history, event)
	msg.state = delivery.StatePending
	msg.attempts = 0
	msg.token = 0
	msg.later, msg.abandoned = false, false
}

func (m *model[Tx]) drawComplete(t *rapid.T) {
	ids := m.drawIDs(t)
	n, err := m.db.Complete(t.Context(), m.id, ids)
	m.check("complete", err)
	m.requireChanged(n, ids, func(msg *modelMessage) bool {
		wasIncomplete := msg.state != delivery.StateCompleted
		msg.state, msg.token = delivery.StateCompleted, 0
		return wasIncomplete
	})
}

func (m *model[Tx]) drawPurge(*rapid.T) {
	m.waitForClockTick()
	m.requireChanged(m.purge(0, 100), slices.Collect(maps.Keys(m.messages)), func(msg *modelMessage) bool {
		if msg.state != delivery.StateCompleted || msg.purged {
			return false
		}
		msg.purged = true
		msg.history = nil
		return true
	})
}

// requireChanged applies change to the model's messages with the given ids. change reports whether it has changed the
// message. The number of changed messages must equal dbChanged, the number that the database has returned.
func (m *model[Tx]) requireChanged(dbChanged int, ids []int64, change func(*modelMessage) bool) {
	m.Helper()
	want := 0
	for _, id := range ids {
		if change(m.messages[id]) {
			want++
		}
	}
	if dbChanged != want {
		m.Fatalf("%d messages have changed, want %d", dbChanged, want)
	}
}

// requireSame compares the database with the model. It compares the numbers of pending and dead messages. For each
// such message that was attempted, it also compares the state, the number of attempts and the history.
func (m *model[Tx]) requireSame() {
	pending, dead := 0, 0
	want := make(map[int64]string)
	for id, msg := range m.messages {
		switch msg.state {
		case delivery.StatePending:
			pending++
		case delivery.StateDead:
			dead++
		case delivery.StateCompleted:
			continue
		}
		if msg.attempts > 0 {
			want[id] = fmt.Sprint(msg.state, msg.attempts, msg.history)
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
