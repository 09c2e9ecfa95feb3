package powerloss_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message/pb"
)

// shop is an application with an outbox and an inbox. For each incoming message it has one effect: it inserts a row
// into the table effects. For each order it sends one message.
type shop[Tx any] struct {
	*delivery.Delivery[Tx]
	db             database[Tx]
	ledger         *ledger
	initialEffects int // effects that were committed before the shop was opened
}

// database adds to a delivery.Database what a shop needs for its own tables.
type database[Tx any] struct {
	delivery.Database[Tx]
	exec        func(ctx context.Context, tx Tx, query string) error
	queryColumn func(ctx context.Context, query string) ([]string, error)
}

// promises are what a shop has reported as done. They must still hold after any crash.
type promises struct {
	accepted []string // incoming messages for which Accept has succeeded
	ordered  []string // orders that are committed
	sent     []string // orders with a published message
	effects  int      // the number of committed effects
}

// ledger records a shop's promises outside its database, so that they survive a simulated crash.
type ledger struct {
	mu sync.Mutex
	promises
	onChange func(promises) // is called after each change; may be nil
}

func (l *ledger) add(to *[]string, key string, effects int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*to = append(*to, key)
	l.effects = max(l.effects, effects)
	if l.onChange != nil {
		l.onChange(l.promises)
	}
}

const topic = "/msgpath/1/shop/proto"

func message(key string) delivery.Message {
	return delivery.Message{Topic: topic, ContentTopic: "/shop/1/order/proto", Payload: []byte(key), Timestamp: 1}
}

// openShop opens a shop, whose tables may be there already.
func openShop[Tx any](ctx context.Context, db database[Tx], l *ledger) (*shop[Tx], error) {
	d, err := delivery.New(db.Database, delivery.Options{
		Consumer: "shop", Workers: 2, Batch: 8, Attempts: 1000, Backoff: time.Millisecond,
		Lease: 50 * time.Millisecond, Poll: time.Millisecond, Keep: -1,
	})
	if err != nil {
		return nil, err
	}
	if err := d.Migrate(ctx); err != nil {
		return nil, err
	}
	if err := db.Transact(ctx, func(tx Tx) error {
		return errors.Join(db.exec(ctx, tx, "CREATE TABLE IF NOT EXISTS effects (message TEXT NOT NULL)"),
			db.exec(ctx, tx, "CREATE TABLE IF NOT EXISTS orders (name TEXT PRIMARY KEY)"))
	}); err != nil {
		return nil, err
	}
	d.Handle(topic, func(ctx context.Context, tx Tx, m delivery.Message) error {
		return db.exec(ctx, tx, fmt.Sprintf("INSERT INTO effects VALUES ('%s')", m.Payload))
	})
	effects, err := db.queryColumn(ctx, "SELECT message FROM effects")
	return &shop[Tx]{Delivery: d, db: db, ledger: l, initialEffects: len(effects)}, err
}

// effects returns how many effects are known to be committed.
func (s *shop[Tx]) effects() int {
	// Completed includes sent messages. Stats reads it before Published, so the difference is never too high.
	done := s.Stats()
	return s.initialEffects + max(int(done.Completed)-int(done.Published), 0)
}

func (s *shop[Tx]) accept(ctx context.Context, key string) (delivery.Answer, error) {
	effects := s.effects()
	r, err := s.Accept(ctx, message(key))
	if err == nil {
		s.ledger.add(&s.ledger.accepted, key, effects)
	}
	return r.Answer, err
}

// order stores an order with its outgoing message.
func (s *shop[Tx]) order(ctx context.Context, name string) error {
	effects := s.effects()
	err := s.db.Transact(ctx, func(tx Tx) error {
		if err := s.db.exec(ctx, tx, fmt.Sprintf("INSERT INTO orders VALUES ('%s') ON CONFLICT DO NOTHING", name)); err != nil {
			return err
		}
		_, err := s.Enqueue(ctx, tx, message(name))
		return err
	})
	if err == nil {
		s.ledger.add(&s.ledger.ordered, name, effects)
	}
	return err
}

func (s *shop[Tx]) publish(_ context.Context, _ string, data []byte) error {
	var m pb.WakuMessage
	if err := proto.Unmarshal(data, &m); err != nil {
		return err
	}
	s.ledger.add(&s.ledger.sent, string(m.Payload), s.effects())
	return nil
}

// runWorkload runs the shop until its inbox and outbox are drained. Meanwhile, concurrent clients send it messages and
// place one order for each. The clients retry calls that fail, and failures counts those calls.
func (s *shop[Tx]) runWorkload(ctx context.Context, messages []string) (failures int64, err error) {
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- s.Run(running, s.publish) }()

	var failed atomic.Int64
	retry := func(call func() error) {
		for call() != nil && ctx.Err() == nil {
			failed.Add(1)
			select { // back off, as a real client would
			case <-time.After(time.Millisecond):
			case <-ctx.Done():
			}
		}
	}
	var sending sync.WaitGroup
	for chunk := range slices.Chunk(messages, len(messages)/4+1) {
		sending.Go(func() {
			for _, key := range chunk {
				retry(func() error { _, err := s.accept(ctx, key); return err })
				retry(func() error { return s.order(ctx, "order of "+key) })
			}
		})
	}
	sending.Wait()

	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for {
		select {
		case err := <-result:
			return failed.Load(), errors.Join(err, ctx.Err())
		case <-poll.C:
		}
		if in, out, err := s.Status(ctx); err == nil && in.Pending+out.Pending == 0 {
			cancel()
		}
	}
}

func messageKeys(n int) (messages []string) {
	for i := range n {
		messages = append(messages, fmt.Sprint("m", i))
	}
	return messages
}

// audit reopens a shop after a fault, and returns an error that lists the broken promises of l. It sends all messages
// again, as senders do that got no answer, and checks that each has exactly one effect.
func audit[Tx any](ctx context.Context, db database[Tx], l *ledger, messages []string) error {
	p := l.promises
	var broken []error
	report := func(format string, args ...any) { broken = append(broken, fmt.Errorf(format, args...)) }
	s, err := openShop(ctx, db, l)
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	if s.initialEffects < p.effects {
		report("%d of %d effects are there", s.initialEffects, p.effects)
	}
	orders, err := countValues(ctx, db, "SELECT name FROM orders")
	if err != nil {
		return err
	}
	for _, name := range slices.Concat(p.ordered, p.sent) {
		if orders[name] == 0 {
			report("order lost: %s", name)
		}
	}

	answers, errs := make([]delivery.Answer, len(messages)), make([]error, len(messages))
	var accepting sync.WaitGroup
	for i, key := range messages {
		accepting.Go(func() { answers[i], errs[i] = s.accept(ctx, key) })
	}
	accepting.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for i, key := range messages {
		if answers[i] != delivery.Duplicate && slices.Contains(p.accepted, key) {
			report("receipt lost: %s", key)
		}
	}

	if _, err := s.runWorkload(ctx, nil); err != nil {
		return err
	}
	effects, err := countValues(ctx, db, "SELECT message FROM effects")
	if err != nil {
		return err
	}
	for _, key := range messages {
		if effects[key] == 0 {
			report("no effect: %s", key)
		}
	}
	for key, n := range effects {
		if n > 1 {
			report("%d effects: %s", n, key)
		}
	}
	for _, name := range l.sent {
		delete(orders, name)
	}
	for name := range orders {
		report("message of an order lost: %s", name)
	}
	return errors.Join(broken...)
}

func countValues[Tx any](ctx context.Context, db database[Tx], query string) (map[string]int, error) {
	values, err := db.queryColumn(ctx, query)
	counts := make(map[string]int, len(values))
	for _, value := range values {
		counts[value]++
	}
	return counts, err
}
