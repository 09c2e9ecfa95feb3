package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	sqlitedriver "modernc.org/sqlite"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// Defaults of [BaselineOptions].
const (
	DefaultIterations = 500
	DefaultRetained   = 10_000
)

// What every scenario of the baseline has, as it was published for another inbox.
const (
	baselineConnections = 12
	baselineAccepting   = 8
	baselineWorkers     = 4
	baselineBatch       = 4
	baselinePayload     = 265
)

// consumerName is the consumer in each database.
const consumerName = "bench"

// insertEffect is what a handler writes.
const insertEffect = "INSERT INTO effects (message) VALUES ($1)"

// BaselineOptions say how [BaselineOptions.Run] measures.
type BaselineOptions struct {
	Database   string    // [Disk], sqlite:FILE, [PostgresDisk], [PostgresMemory] or the URL of a server
	Runs       int       // of all scenarios
	Iterations int       // messages accepted in a scenario
	Retained   []int     // receipts that are there beforehand, for two scenarios each
	Progress   io.Writer // nil: none
}

// Validate reports everything wrong with o.
func (o BaselineOptions) Validate() error {
	errs := []error{validateDatabase(o.Database)}
	if o.Runs < 1 {
		errs = append(errs, fmt.Errorf("bench: runs %d: want 1 or more", o.Runs))
	}
	if o.Iterations < 10 {
		errs = append(errs, fmt.Errorf("bench: iterations %d: want 10 or more, as one in ten is a new message where the others are duplicates", o.Iterations))
	}
	for _, n := range o.Retained {
		if n < 1 {
			errs = append(errs, fmt.Errorf("bench: retained %d: want 1 or more; without retained receipts runs fresh_unique", n))
		}
	}
	return errors.Join(errs...)
}

func validateDatabase(place string) error {
	file, isFile := strings.CutPrefix(place, "sqlite:")
	switch {
	case place == Disk, place == PostgresDisk, place == PostgresMemory, isFile && file != "" && file[0] != ':',
		strings.HasPrefix(place, "postgres://"), strings.HasPrefix(place, "postgresql://"):
		return nil
	}
	return fmt.Errorf("bench: database %q: want %s, sqlite:FILE, %s, %s or postgres://USER@HOST/DATABASE", place, Disk, PostgresDisk, PostgresMemory)
}

// Run accepts messages and then handles them, in scenarios that differ in what the inbox has seen
// before.
func (o BaselineOptions) Run(ctx context.Context) ([]inbox.Baseline, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(o.Database, "postgres") {
		return measureBaseline(ctx, o, openSQLite(o.Database))
	}
	server, err := startPostgres(ctx, o.Database)
	if err != nil {
		return nil, err
	}
	runs, err := measureBaseline(ctx, o, server.open)
	return runs, errors.Join(err, server.close())
}

// scenario is what differs between the scenarios of a baseline.
type scenario struct {
	name                         string
	retained, iterations, unique int
}

func (o BaselineOptions) scenarios() []scenario {
	all := []scenario{{"fresh_unique", 0, o.Iterations, o.Iterations}}
	for _, n := range o.Retained {
		all = append(all, scenario{fmt.Sprintf("retained_%d_unique", n), n, o.Iterations, o.Iterations},
			scenario{fmt.Sprintf("retained_%d_duplicates_90pct", n), n, o.Iterations, o.Iterations / 10})
	}
	return all
}

func measureBaseline[Tx any](ctx context.Context, o BaselineOptions, open openStore[Tx]) (runs []inbox.Baseline, err error) {
	scenarios := o.scenarios()
	progress := NewProgress(o.Progress, o.Runs*(len(scenarios)+1))
	defer progress.Done()
	for range o.Runs {
		run := inbox.Baseline{
			PackageVersion: packageVersion(),
			Metadata: inbox.BaselineMetadata{
				ConnectionMax: baselineConnections, FixtureAdminConnectionMax: observers,
				AcceptConcurrency: baselineAccepting, WorkerConcurrency: baselineWorkers,
				IterationsPerScenario: o.Iterations, PayloadBytes: baselinePayload, RetainedPayloads: "nothing: the payloads are deleted",
				Warmup:       "each accepting goroutine runs SELECT 1; the inbox is left untouched",
				WorkerEffect: fmt.Sprintf("a single row, committed together with the message's completion; Batch is %d in the scenarios", baselineBatch),
			},
			Limitations: []string{
				"The figures describe one machine and a temporary database. Do not size a deployment from them.",
				"The scenarios are not shuffled, so caches are coldest for the first.",
				"Each scenario is a short burst of direct calls to a healthy, cached database. For long runs and tenant fairness, see bench sustained.",
				"Timing starts once the tables exist and the retained receipts are loaded.",
			},
		}
		for _, s := range scenarios {
			progress.Step(s.name)
			err := withStore(ctx, open, baselineConnections, func(db *inboxStore[Tx]) error {
				result, err := measureScenario(ctx, db, s)
				run.Scenarios, run.Metadata.Environment = append(run.Scenarios, result), db.about
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("bench: %s: %w", s.name, err)
			}
		}
		progress.Step("controls")
		err := withStore(ctx, open, controlConnections, func(db *inboxStore[Tx]) (err error) {
			run.Controls, err = measureControls(ctx, db, 10*o.Iterations)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("bench: controls: %w", err)
		}
		run.MeasuredAt = time.Now().UTC()
		runs = append(runs, run)
	}
	return runs, nil
}

// measureScenario accepts messages, handles them, and verifies what is in the database then.
func measureScenario[Tx any](ctx context.Context, db *inboxStore[Tx], s scenario) (r inbox.BaselineScenario, err error) {
	// 1. What is not measured: the schema, old receipts, and open connections.
	var accepting faults
	var working handler
	d, err := db.consumer(ctx, delivery.Options{Consumer: consumerName, Workers: baselineWorkers, Batch: baselineBatch, Keep: -1}, &working)
	if err != nil {
		return r, err
	}
	if err := db.seed(ctx, consumerName, s.retained, baselinePayload, true); err != nil {
		return r, err
	}
	if warm := timeCalls(ctx, baselineAccepting, baselineAccepting, func(int) error { return db.exec(ctx, "SELECT 1") }); warm.err != nil {
		return r, warm.err
	}

	// 2. Accept.
	accepted, answers := make(map[int64]bool), [3]int{}
	var mu sync.Mutex
	calls := timeCalls(ctx, baselineAccepting, s.iterations, func(i int) error {
		number := i % s.unique
		receipt, err := d.Accept(ctx, newMessage(int64(number), newPayload(DefaultSeed, number, baselinePayload)))
		accepting.add(err)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[receipt.Answer]++
			accepted[int64(number)] = true
		}
		return nil
	})

	// 3. Handle.
	drained, err := db.handle(ctx, d, len(accepted))
	if err != nil {
		return r, err
	}

	// 4. Verify.
	found, err := db.countEffects(ctx, accepted)
	if err != nil {
		return r, err
	}
	rest, err := db.unfinished(ctx, consumerName)
	return inbox.BaselineScenario{
		Name: s.name, RetainedCompletedReceipts: s.retained, Iterations: s.iterations,
		ExpectedUniqueMessages: s.unique, DuplicateRatio: 1 - float64(s.unique)/float64(s.iterations),
		Accepted: answers[delivery.Accepted], Duplicates: answers[delivery.Duplicate],
		Accept: calls.accept(),
		Worker: inbox.Worker{
			DrainMs: inbox.Milliseconds(drained), CompletedPerSecond: inbox.PerSecond(db.completions(), drained),
			Batches: int(d.Stats().Claims), CommittedEffects: found.committed,
		},
		Errors:   inbox.Errors{Accept: accepting.codes, Worker: working.codes},
		Verified: found == effects{committed: s.unique} && rest == 0 && d.Stats().Failed == 0,
	}, err
}

// newMessage returns a message with a number, which its handler writes.
func newMessage(number int64, payload []byte) delivery.Message {
	return delivery.Message{
		Topic: PubsubTopic, ContentTopic: ContentTopic, Payload: payload, Meta: binary.BigEndian.AppendUint64(nil, uint64(number)),
		Timestamp: number,
	}
}

// errIntended is the failure of attempts that are to fail.
var errIntended = errors.New("this attempt fails on purpose")

// handler is what a consumer does with each message: it writes an effect.
type handler struct {
	sleep time.Duration         // before the effect
	fails func(number int) bool // whether the first attempt fails after the effect; nil: never
	faults
}

// consumer returns a consumer with a handler. On SQLite the handler sleeps before its transaction,
// which would keep out every other writer, and on PostgreSQL within.
func (s *inboxStore[Tx]) consumer(ctx context.Context, o delivery.Options, h *handler) (*delivery.Delivery[Tx], error) {
	o.Logger = slog.New(faultLog{slog.DiscardHandler, &h.faults})
	d, err := delivery.New(s, o)
	if err != nil {
		return nil, err
	}
	handle := func(ctx context.Context, tx Tx, m delivery.Message) (err error) {
		number := int64(binary.BigEndian.Uint64(m.Meta))
		if h.sleep > 0 && s.pool != nil {
			err = s.write(ctx, tx, "SELECT pg_sleep($1)", h.sleep.Seconds())
		}
		if err == nil {
			err = s.write(ctx, tx, insertEffect, number)
		}
		h.add(err)
		if err == nil && m.Attempt == 1 && h.fails != nil && h.fails(int(number)) {
			return errIntended
		}
		return err
	}
	d.Prepare(PubsubTopic, func(context.Context, delivery.Message) (delivery.Handler[Tx], error) {
		if s.pool == nil {
			time.Sleep(h.sleep)
		}
		return handle, nil
	})
	return d, d.Migrate(ctx)
}

// handle runs d until n more messages are completed, and returns how long that took.
func (s *inboxStore[Tx]) handle(ctx context.Context, d *delivery.Delivery[Tx], n int) (time.Duration, error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	n += s.completions()
	began, ended := time.Now(), make(chan error, 1)
	go func() { ended <- d.Run(running, nil) }()
	s.awaitCompletions(ctx, n)
	took := time.Since(began)
	stop()
	return took, errors.Join(<-ended, ctx.Err())
}

// handleSingly completes all messages of a queue, each in a transaction of its own.
func (s *inboxStore[Tx]) handleSingly(ctx context.Context, queue int64) (time.Duration, error) {
	work := func() error {
		token := 1 + rand.Int64N(math.MaxInt64)
		for {
			var claimed []delivery.Claimed
			err := s.Transact(ctx, func(tx Tx) (err error) {
				claimed, err = s.Claim(ctx, tx, queue, delivery.Claim{Token: token, Limit: delivery.DefaultBatch, Lease: delivery.DefaultLease})
				return err
			})
			if err != nil || len(claimed) == 0 {
				return err
			}
			for _, c := range claimed {
				if err := s.Transact(ctx, func(tx Tx) error {
					return errors.Join(s.write(ctx, tx, insertEffect, c.ID), s.Settle(ctx, tx, token, []delivery.Outcome{{ID: c.ID}}))
				}); err != nil {
					return err
				}
			}
		}
	}
	calls := timeCalls(ctx, delivery.DefaultWorkers, delivery.DefaultWorkers, func(int) error { return work() })
	return calls.elapsed, calls.err
}

// calls are the times of a number of equal calls.
type calls struct {
	n       int
	elapsed time.Duration
	times   *timings // nil: not measured
	err     error
}

// timeCalls makes n calls from a number of callers, and returns after the last one. After an error
// it makes no more.
func timeCalls(ctx context.Context, callers, n int, call func(i int) error) calls {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c, next := calls{times: newTimings()}, make(chan int, n)
	for i := range n {
		next <- i
	}
	close(next)
	began := time.Now()
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for i := range next {
				if ctx.Err() != nil {
					return
				}
				at := time.Now()
				if err := call(i); err != nil {
					fail(err)
				}
				c.times.Record(time.Since(at))
			}
		})
	}
	running.Wait()
	c.n, c.elapsed, c.err = c.times.Count(), time.Since(began), context.Cause(ctx)
	return c
}

// add adds other calls, and returns their error.
func (c *calls) add(other calls) error {
	c.n, c.elapsed = c.n+other.n, c.elapsed+other.elapsed
	if c.times == nil {
		c.times = other.times
	} else if other.times != nil {
		c.times.histogram.Merge(other.times.histogram)
	}
	return other.err
}

func (c calls) measured() inbox.Measured {
	return inbox.Measured{PerSecond: inbox.PerSecond(c.n, c.elapsed), LatencyMs: c.times.percentiles()}
}

// accept returns the calls as a result has them.
func (c calls) accept() inbox.Accept {
	return inbox.Accept{
		ElapsedMs: inbox.Milliseconds(c.elapsed), RequestsPerSecond: inbox.PerSecond(c.n, c.elapsed),
		LatencyMs: c.times.percentiles(),
	}
}

// timings are latencies that several goroutines record.
type timings struct {
	mu sync.Mutex
	*latencies
}

func newTimings() *timings { return &timings{latencies: newLatencies()} }

func (t *timings) Record(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latencies.Record(d)
}

// percentiles returns nil if there are no times.
func (t *timings) percentiles() inbox.Latency {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Count() == 0 {
		return nil
	}
	return inbox.Latency{"p50": inbox.Milliseconds(t.At(50)), "p95": inbox.Milliseconds(t.At(95)), "p99": inbox.Milliseconds(t.At(99))}
}

// faults counts unexpected errors by their code.
type faults struct {
	mu    sync.Mutex
	codes map[string]int
}

// add counts err, if it is an error.
func (f *faults) add(err error) {
	if err == nil || errors.Is(err, context.Canceled) {
		return
	}
	code := err.Error()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = e.Code
	} else if e, ok := errors.AsType[*sqlitedriver.Error](err); ok {
		code = fmt.Sprintf("SQLITE %d", e.Code())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.codes == nil {
		f.codes = make(map[string]int)
	}
	f.codes[code]++
}

// faultLog counts the warnings and errors that delivery logs.
type faultLog struct {
	slog.Handler
	faults *faults
}

// Enabled implements slog.Handler.
func (faultLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle implements slog.Handler.
func (l faultLog) Handle(_ context.Context, r slog.Record) error {
	l.faults.add(errors.New(r.Message))
	return nil
}
