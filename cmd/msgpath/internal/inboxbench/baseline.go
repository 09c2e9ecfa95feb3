package inboxbench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	sqlitedriver "modernc.org/sqlite"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/delivery"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Parameters of every baseline scenario. They come from the benchmarks of @nestarc/inbox, an inbox for Node.js.
const (
	baselineConnections  = 12
	baselineCallers      = 8 // goroutines that call Accept
	baselineWorkers      = 4
	baselineBatch        = 4 // most messages whose handlers share a transaction
	baselinePayloadBytes = 265
)

const (
	consumerName = "bench"
	pubsubTopic  = "/waku/2/rs/0/0"
	contentTopic = "/waku/2/default-content/proto"
)

// insertEffect inserts a message's effect: the row that shows that the message was handled.
const insertEffect = "INSERT INTO effects (message) VALUES ($1)"

// Defaults of the flags that set [Baseline].
const (
	DefaultIterations = 500
	DefaultRetained   = 10_000
)

// Baseline is the throughput benchmark of package delivery's inbox. It accepts messages (stores them in the database),
// and then runs their handlers. Its scenarios differ in the share of duplicates, and in how many receipts (the inbox's
// records of accepted messages) are loaded beforehand.
type Baseline struct {
	Database   string    // disk, sqlite:FILE, postgres:private, postgres:tmpfs or the URL of a PostgreSQL server
	Runs       int       // how many times all scenarios are run
	Iterations int       // Accept calls per scenario
	Retained   []int     // numbers of receipts to preload; each is run with no duplicates and with 90 % duplicates
	Progress   io.Writer // receives the progress display; may be nil
}

// Validate reports everything wrong with o.
func (o Baseline) Validate() error {
	errs := []error{validateDatabase(o.Database)}
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("bench: "+format, args...)) }
	if o.Runs < 1 {
		bad("--runs must be at least 1, got %d", o.Runs)
	}
	if o.Iterations < 10 {
		bad("--iterations must be at least 10, got %d: one scenario sends each message ten times", o.Iterations)
	}
	for _, n := range o.Retained {
		if n < 1 {
			bad("--retained must be at least 1, got %d: fresh_unique already covers an empty inbox", n)
		}
	}
	return errors.Join(errs...)
}

// Run validates o, and returns one result per run.
func (o Baseline) Run(ctx context.Context) ([]result.Baseline, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if !isPostgres(o.Database) {
		return measureBaseline(ctx, o, sqliteFiles{o.Database}.open)
	}
	return withPostgres(ctx, o.Database, func(server postgresServer) ([]result.Baseline, error) {
		return measureBaseline(ctx, o, server.open)
	})
}

// scenario holds the parameters that differ between the scenarios of a Baseline.
type scenario struct {
	name       string
	retained   int // preloaded receipts
	iterations int // Accept calls
	unique     int // distinct messages among those calls
}

func (o Baseline) scenarios() []scenario {
	all := []scenario{{"fresh_unique", 0, o.Iterations, o.Iterations}}
	for _, n := range o.Retained {
		all = append(all, scenario{fmt.Sprintf("retained_%d_unique", n), n, o.Iterations, o.Iterations},
			scenario{fmt.Sprintf("retained_%d_duplicates_90pct", n), n, o.Iterations, o.Iterations / 10})
	}
	return all
}

func measureBaseline[Tx any](
	ctx context.Context, o Baseline, open openStoreFunc[Tx],
) (runs []result.Baseline, err error) {
	scenarios := o.scenarios()
	commit, _ := bench.CommitAndCPU()
	progress := bench.NewProgress(o.Progress, o.Runs*(len(scenarios)+1))
	defer progress.Done()
	for range o.Runs {
		run := result.Baseline{
			PackageVersion: commit,
			Metadata: result.BaselineMetadata{
				ConnectionMax: baselineConnections, FixtureAdminConnectionMax: observerConnections,
				AcceptConcurrency: baselineCallers, WorkerConcurrency: baselineWorkers,
				IterationsPerScenario: o.Iterations, PayloadBytes: baselinePayloadBytes, RetainedPayloads: "nothing: the payloads are deleted",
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
				measured, err := measureScenario(ctx, db, s)
				run.Scenarios = append(run.Scenarios, measured)
				run.Metadata.Environment = db.environment
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("bench: %s: %w", s.name, err)
			}
		}
		progress.Step("controls") // compare the inbox with simpler implementations of the same work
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

// measureScenario accepts messages, handles them, and then verifies the contents of the database.
func measureScenario[Tx any](ctx context.Context, db *inboxStore[Tx], s scenario) (r result.BaselineScenario, err error) {
	// 1. Unmeasured set-up: create the schema, preload receipts and open connections.
	var acceptErrors errorCounts
	var handler handlerConfig
	d, err := db.newConsumer(ctx,
		delivery.Options{Consumer: consumerName, Workers: baselineWorkers, Batch: baselineBatch, Keep: -1}, &handler)
	if err != nil {
		return r, err
	}
	if err := db.seed(ctx, consumerName, s.retained, baselinePayloadBytes, true); err != nil {
		return r, err
	}
	warmup := timeCalls(ctx, baselineCallers, baselineCallers, func(int) error { return db.exec(ctx, "SELECT 1") })
	if warmup.err != nil {
		return r, warmup.err
	}

	// 2. Accept.
	accepted := make(map[int64]bool)
	countByAnswer := [3]int{} // indexed by Receipt.Answer, such as delivery.Duplicate
	var mu sync.Mutex
	calls := timeCalls(ctx, baselineCallers, s.iterations, func(i int) error {
		number := i % s.unique
		receipt, err := d.Accept(ctx, newMessage(int64(number), newPayload(number, baselinePayloadBytes)))
		acceptErrors.add(err)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			countByAnswer[receipt.Answer]++
			accepted[int64(number)] = true
		}
		return nil
	})

	// 3. Handle.
	drainTime, err := db.drain(ctx, d, len(accepted))
	if err != nil {
		return r, err
	}

	// 4. Verify.
	effects, err := db.countEffects(ctx, accepted)
	if err != nil {
		return r, err
	}
	unfinished, err := db.countUnfinished(ctx, consumerName)
	return result.BaselineScenario{
		Name: s.name, RetainedCompletedReceipts: s.retained, Iterations: s.iterations,
		ExpectedUniqueMessages: s.unique, DuplicateRatio: 1 - float64(s.unique)/float64(s.iterations),
		Accepted: countByAnswer[delivery.Accepted], Duplicates: countByAnswer[delivery.Duplicate],
		Accept: calls.acceptResult(),
		Worker: result.Worker{
			DrainMs:            result.Milliseconds(drainTime),
			CompletedPerSecond: result.PerSecond(db.countCompleted(), drainTime),
			Batches:            int(d.Stats().Claims), CommittedEffects: effects.committed,
		},
		Errors:   result.Errors{Accept: acceptErrors.byCode, Worker: handler.byCode},
		Verified: effects == effectCounts{committed: s.unique} && unfinished == 0 && d.Stats().Failed == 0,
	}, err
}

// newMessage returns a message that carries number in its Meta. The handler inserts that number into the effects table.
func newMessage(number int64, payload []byte) delivery.Message {
	return delivery.Message{
		Topic: pubsubTopic, ContentTopic: contentTopic, Payload: payload, Meta: binary.BigEndian.AppendUint64(nil, uint64(number)),
		Timestamp: number,
	}
}

// newPayload returns incompressible bytes that depend only on number.
func newPayload(number, size int) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(number))
	payload := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(payload) // never fails
	return payload
}

// errInjected is the error of a handler attempt that fails on purpose.
var errInjected = errors.New("this attempt fails on purpose")

// handlerConfig configures the handler that newConsumer installs, and counts the consumer's unexpected errors.
type handlerConfig struct {
	delay             time.Duration         // how long the handler sleeps before it inserts the effect
	failsFirstAttempt func(number int) bool // picks messages whose first attempt fails after the insert; may be nil
	errorCounts
}

// newConsumer returns a Delivery whose tables are migrated and whose handler inserts one effect per message.
// On PostgreSQL the handler sleeps inside its transaction. On SQLite it sleeps before the transaction, because an
// open transaction would block every other writer.
func (s *inboxStore[Tx]) newConsumer(
	ctx context.Context, o delivery.Options, h *handlerConfig,
) (*delivery.Delivery[Tx], error) {
	o.Logger = slog.New(errorCountingLog{slog.DiscardHandler, &h.errorCounts})
	d, err := delivery.New(s, o)
	if err != nil {
		return nil, err
	}
	handle := func(ctx context.Context, tx Tx, m delivery.Message) (err error) {
		number := int64(binary.BigEndian.Uint64(m.Meta))
		if h.delay > 0 && s.pool != nil { // PostgreSQL
			err = s.execInTx(ctx, tx, "SELECT pg_sleep($1)", h.delay.Seconds())
		}
		if err == nil {
			err = s.execInTx(ctx, tx, insertEffect, number)
		}
		h.add(err)
		if err == nil && m.Attempt == 1 && h.failsFirstAttempt != nil && h.failsFirstAttempt(int(number)) {
			return errInjected
		}
		return err
	}
	d.Prepare(pubsubTopic, func(context.Context, delivery.Message) (delivery.Handler[Tx], error) {
		if s.pool == nil { // SQLite
			time.Sleep(h.delay)
		}
		return handle, nil
	})
	return d, d.Migrate(ctx)
}

// drain runs d until n more messages are completed, or none is completed for stallTimeout. It returns the time taken.
func (s *inboxStore[Tx]) drain(ctx context.Context, d *delivery.Delivery[Tx], n int) (time.Duration, error) {
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	n += s.countCompleted()
	began := time.Now()
	runErr := make(chan error, 1)
	go func() { runErr <- d.Run(runCtx, nil) }()
	s.awaitCompletions(ctx, n)
	took := time.Since(began)
	stop()
	return took, errors.Join(<-runErr, ctx.Err())
}

// drainOneByOne is the simple implementation with which drain is compared. Its goroutines claim and complete all
// messages of a queue without a Delivery, and use one transaction for each message. It returns the time taken.
func (s *inboxStore[Tx]) drainOneByOne(ctx context.Context, queue int64) (time.Duration, error) {
	work := func() error {
		token := 1 + rand.Int64N(math.MaxInt64) // identifies this goroutine's claims on messages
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
					return errors.Join(s.execInTx(ctx, tx, insertEffect, c.ID),
						s.Settle(ctx, tx, token, []delivery.Outcome{{ID: c.ID}}))
				}); err != nil {
					return err
				}
			}
		}
	}
	calls := timeCalls(ctx, delivery.DefaultWorkers, delivery.DefaultWorkers, func(int) error { return work() })
	return calls.elapsed, calls.err
}

// errorCounts counts unexpected errors by their database error code or, if they have none, by their text.
type errorCounts struct {
	mu     sync.Mutex
	byCode map[string]int
}

// add counts err, unless it is nil or context.Canceled.
func (c *errorCounts) add(err error) {
	if err == nil || errors.Is(err, context.Canceled) {
		return
	}
	code := err.Error()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = e.Code
	} else if e, ok := errors.AsType[*sqlitedriver.Error](err); ok {
		code = fmt.Sprintf("SQLITE %d", e.Code())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byCode == nil {
		c.byCode = make(map[string]int)
	}
	c.byCode[code]++
}

// errorCountingLog is a slog.Handler that counts the warnings and errors that delivery logs, except for errInjected.
type errorCountingLog struct {
	slog.Handler
	counts *errorCounts
}

// Enabled implements slog.Handler.
func (errorCountingLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

// Handle implements slog.Handler.
func (l errorCountingLog) Handle(_ context.Context, r slog.Record) error {
	injected := false
	r.Attrs(func(a slog.Attr) bool {
		err, _ := a.Value.Any().(error)
		injected = errors.Is(err, errInjected)
		return !injected
	})
	if !injected {
		l.counts.add(errors.New(r.Message))
	}
	return nil
}
