package delivery_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// unreliable is a database that keeps messages until they are claimed, and sometimes does not answer.
type unreliable struct {
	delivery.Database[string]

	mu       sync.Mutex
	fails    int  // transactions that fail from now on
	hangs    bool // whether transactions wait until their context ends
	messages []delivery.Claimed
	claimed  func() // called when messages were claimed, if it is not nil
	settled  []delivery.Outcome
}

func (*unreliable) Writers() int { return 1 }

func (u *unreliable) change(change func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	change()
}

func (u *unreliable) Migrate(context.Context) error { return nil }

func (u *unreliable) Queue(_ context.Context, consumer string, outgoing bool) (delivery.Queue, error) {
	return delivery.Queue{ID: map[bool]int64{false: 1, true: 2}[outgoing], Consumer: consumer}, nil
}

func (u *unreliable) Transact(ctx context.Context, write func(string) error) error {
	answer := func() error {
		var fails, hangs bool
		u.change(func() { fails, hangs, u.fails = u.fails > 0, u.hangs, max(u.fails-1, 0) })
		if hangs {
			<-ctx.Done()
			return ctx.Err()
		}
		if fails {
			return errors.New("away")
		}
		return nil
	}
	if err := answer(); err != nil {
		return err
	}
	if err := write(""); err != nil {
		return err
	}
	return answer()
}

func (u *unreliable) Savepoint(_ context.Context, tx string, write func(string) error) error {
	return write(tx)
}

func (u *unreliable) Put(_ context.Context, _ string, _ int64, entries []delivery.Entry) ([]delivery.Receipt, error) {
	u.change(func() {
		for _, e := range entries {
			u.messages = append(u.messages, delivery.Claimed{Entry: e, ID: int64(len(u.messages) + 1), Attempt: 1})
		}
	})
	return make([]delivery.Receipt, len(entries)), nil
}

func (u *unreliable) Accept(ctx context.Context, queue int64, take func() []delivery.Entry) (receipts []delivery.Receipt, err error) {
	err = u.Transact(ctx, func(tx string) error {
		receipts, err = u.Put(ctx, tx, queue, take())
		return err
	})
	return receipts, err
}

func (u *unreliable) Claim(_ context.Context, _ string, queue int64, _ delivery.Claim) (claimed []delivery.Claimed, err error) {
	u.change(func() {
		u.messages = slices.DeleteFunc(u.messages, func(c delivery.Claimed) bool {
			mine := (c.Topic == "out") == (queue == 2)
			if mine {
				claimed = append(claimed, c)
			}
			return mine
		})
	})
	if len(claimed) > 0 && u.claimed != nil {
		u.claimed()
	}
	return claimed, nil
}

func (u *unreliable) Hold(_ context.Context, _ string, _ int64, ids []int64) ([]int64, error) {
	return ids, nil
}

func (u *unreliable) Settle(_ context.Context, _ string, _ int64, outcomes []delivery.Outcome) error {
	u.change(func() { u.settled = append(u.settled, outcomes...) })
	return nil
}

func (u *unreliable) Stuck(_ context.Context, _ int64, _ bool, after int64, limit int) (stuck []delivery.Stuck, err error) {
	for _, c := range u.messages[min(int(after), len(u.messages)):min(int(after)+limit, len(u.messages))] {
		stuck = append(stuck, delivery.Stuck{Entry: c.Entry, ID: c.ID, Attempts: 1})
	}
	return stuck, nil
}

func (u *unreliable) Renew(context.Context, int64, time.Duration) error { return nil }

func (u *unreliable) Purge(context.Context, int64, time.Duration, int) (int, error) { return 0, nil }

func (u *unreliable) delivery(t *testing.T, o delivery.Options) *delivery.Delivery[string] {
	t.Helper()
	o.Consumer = "test"
	d, err := delivery.New(u, o)
	if err := errors.Join(err, d.Migrate(t.Context())); err != nil {
		t.Fatal(err)
	}
	return d
}

func numbered(topic string, n int) delivery.Message {
	return delivery.Message{Topic: topic, ContentTopic: "/test/1/away/proto", Payload: fmt.Append(nil, n), Timestamp: 1}
}

func sealed(t *testing.T, payload string) *message.Envelope {
	t.Helper()
	w := &pb.WakuMessage{ContentTopic: "/test/1/away/proto", Payload: []byte(payload)}
	env, err := message.Seal(counters.Set{}, message.Format{}, "in", w, counters.Site{})
	if err != nil {
		t.Fatal(err)
	}
	return env
}

// Run ends in bounded time though the database has stopped to answer with a full batch at work.
func TestStopWhileDatabaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := new(unreliable)
		d := u.delivery(t, delivery.Options{Workers: 1})
		ctx, end := context.WithCancel(t.Context())
		var ended time.Time
		d.Handle("in", func(context.Context, string, delivery.Message) error {
			u.change(func() { u.hangs = true })
			ended = time.Now()
			end()
			return nil
		})
		var waiting sync.WaitGroup
		for n := range 20 {
			waiting.Go(func() {
				if _, err := d.Accept(ctx, numbered("in", n)); err != nil {
					t.Error(err)
				}
			})
		}
		waiting.Wait()
		if err := d.Run(ctx, nil); err != nil {
			t.Error(err)
		}
		if took := time.Since(ended); ended.IsZero() || took > delivery.DefaultTimeout+10*time.Second {
			t.Errorf("Run returned %v after its context had ended", took)
		}
	})
}

// Accept returns when its context ends, though it commits for others too.
func TestAcceptWhileDatabaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &unreliable{hangs: true}
		d := u.delivery(t, delivery.Options{})
		d.Handle("in", func(context.Context, string, delivery.Message) error { return nil })
		var waiting sync.WaitGroup
		for n := range 4 {
			waiting.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				began := time.Now()
				_, err := d.Accept(ctx, numbered("in", n))
				if took := time.Since(began); took != time.Second || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("Accept returned error %v after %v, want it when its context ends after 1 s", err, took)
				}
			})
		}
		waiting.Wait()
		time.Sleep(delivery.DefaultTimeout + delivery.DefaultTimeout/10) // with its margin, after which the transactions end
	})
}

// A long backoff is for a message that failed, and not for the database.
func TestDatabaseFailsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &unreliable{fails: 1, messages: []delivery.Claimed{{Entry: delivery.Entry{Topic: "out"}, ID: 1, Attempt: 1}}}
		d := u.delivery(t, delivery.Options{Backoff: time.Hour})
		ctx, end := context.WithCancel(t.Context())
		began := time.Now()
		if err := d.Run(ctx, func(context.Context, string, []byte) error { end(); return nil }); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the message was published after %v", took)
		}
	})
}

// A message on which Options.Key panics is refused alone.
func TestKeyPanics(t *testing.T) {
	u := new(unreliable)
	d := u.delivery(t, delivery.Options{Key: func(m delivery.Message) string { return string(m.Payload[:1]) }})
	d.Handle("in", func(context.Context, string, delivery.Message) error { return nil })
	var envs []*message.Envelope
	for _, payload := range []string{"a", "", "b"} {
		envs = append(envs, sealed(t, payload))
	}
	if _, err := d.AcceptEnvelopes(t.Context(), envs); err == nil || !strings.Contains(err.Error(), "Options.Key") {
		t.Errorf("got error %v", err)
	}
	if len(u.messages) != 2 {
		t.Errorf("%d messages were accepted, want 2", len(u.messages))
	}
}

// A nil handler would complete messages, and nothing would happen.
func TestNilHandler(t *testing.T) {
	d := new(unreliable).delivery(t, delivery.Options{})
	defer func() {
		if p := fmt.Sprint(recover()); !strings.Contains(p, `"in"`) {
			t.Errorf("got panic %s, want it to name the topic", p)
		}
	}()
	d.Handle("in", nil)
}

// A message that may have killed its worker stays under suspicion if the next one stops before it tries.
func TestStopBeforeAbandonedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		u := &unreliable{claimed: end, messages: []delivery.Claimed{{Entry: delivery.Entry{Topic: "out"}, ID: 1, Attempt: 2, Abandoned: true}}}
		d := u.delivery(t, delivery.Options{})
		if err := d.Run(ctx, func(context.Context, string, []byte) error { return nil }); err != nil {
			t.Error(err)
		}
		if want := []delivery.Outcome{{ID: 1, Action: delivery.Release, Abandoned: true}}; !slices.Equal(u.settled, want) {
			t.Errorf("got outcomes %+v, want %+v", u.settled, want)
		}
	})
}

// A message that has failed more often than Options.Attempts now allows, by an earlier program, is tried again.
func TestFewerAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &unreliable{messages: []delivery.Claimed{{Entry: delivery.Entry{Topic: "out"}, ID: 1, Attempt: 5}}}
		d := u.delivery(t, delivery.Options{Attempts: 3})
		ctx, end := context.WithTimeout(t.Context(), time.Second)
		defer end()
		if err := d.Run(ctx, func(context.Context, string, []byte) error { return nil }); err != nil {
			t.Error(err)
		}
		if s := d.Stats(); s.Published != 1 || s.Buried != 0 {
			t.Errorf("got stats %+v", s)
		}
	})
}

// However many messages wait to be confirmed, each can be.
func TestManyUnconfirmed(t *testing.T) {
	const n = 20_000
	u := new(unreliable)
	for id := range int64(n) {
		e := delivery.Entry{Topic: "out", Data: sealed(t, strconv.FormatInt(id, 10)).Bytes()}
		u.messages = append(u.messages, delivery.Claimed{Entry: e, ID: id + 1})
	}
	waiting, err := u.delivery(t, delivery.Options{Confirm: time.Hour}).Unconfirmed(t.Context())
	if err != nil || len(waiting) != n {
		t.Errorf("%d messages wait, want %d; %v", len(waiting), n, err)
	}
}

// Migrate may be called again, by another part of the program for example.
func TestMigrateBesideRun(t *testing.T) {
	looked := make(chan struct{})
	u := &unreliable{claimed: func() { close(looked) }, messages: []delivery.Claimed{{Entry: delivery.Entry{Topic: "out"}, ID: 1, Attempt: 1}}}
	d := u.delivery(t, delivery.Options{Poll: time.Millisecond})
	ctx, end := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := d.Run(ctx, func(context.Context, string, []byte) error { return nil }); err != nil {
			t.Error(err)
		}
	})
	<-looked
	if err := d.Migrate(ctx); err != nil {
		t.Error(err)
	}
	end()
	running.Wait()
}

// Publishers that hang, one of them with a message that was at work when processes died, hold up other
// messages for a while and not for ever.
func TestHangingBesideAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := []delivery.Claimed{{ID: 1, Attempt: 1}, {ID: 2, Attempt: 3, Abandoned: true}, {ID: 3, Attempt: 1}}
		u := new(unreliable)
		u.claimed = func() {
			u.change(func() {
				if len(next) > 0 {
					next[0].Topic, next[0].Data = "out", []byte{byte(next[0].ID)}
					u.messages, next = append(u.messages, next[0]), next[1:]
				}
			})
		}
		u.claimed()
		ctx, end := context.WithTimeout(t.Context(), time.Hour)
		defer end()
		began := time.Now()
		if err := u.delivery(t, delivery.Options{}).Run(ctx, func(_ context.Context, _ string, data []byte) error {
			if data[0] == 3 {
				end()
			} else {
				<-ctx.Done()
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 3*delivery.DefaultTimeout {
			t.Errorf("the last message was published after %v", took)
		}
	})
}
