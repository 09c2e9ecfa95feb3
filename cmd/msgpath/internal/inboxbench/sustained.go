package inboxbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/delivery"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Parameters of a sustained run. They come from the published benchmarks of @nestarc/inbox, an inbox for Node.js.
// Messages belong to two tenants: the "hot" one sends most of them, and the "cold" one sends the rest.
const (
	sustainedConnections  = 8
	sustainedCallers      = 16 // limit on concurrent Accept calls
	sustainedWorkers      = 4
	heldConnections       = 4         // taken out of the PostgreSQL pool from holdStart to holdEnd
	holdStart, holdEnd    = 0.4, 0.65 // as fractions of Sustained.Seconds
	coldEvery             = 20        // one message in coldEvery belongs to the cold tenant
	failEvery             = 50        // one message in failEvery fails its first attempt
	handlerDelay          = 15 * time.Millisecond
	pollInterval          = 5 * time.Millisecond
	sustainedPayloadBytes = 1 << 10
	distinctPayloads      = 64
	purgeBatch            = 500
	maxRedeliveries       = 40 // limit on the messages that measureRetention passes to Accept again
)

const (
	burstRateFactor    = 1.5 // a burst's rate = burstRateFactor * the drain rate (see Sustained)
	burstLengthDivisor = 4   // a burst's length = Sustained.Seconds / burstLengthDivisor
	drainSampleFactor  = 20  // the drain rate is measured on drainSampleFactor * Sustained.Seconds messages
	coldTopic          = "/bench/1/cold/proto"
	hotTopic           = "/bench/1/hot/proto"
	sampleInterval     = time.Second
)

// Defaults of the flags that set [Sustained].
const (
	DefaultSeconds         = 120
	DefaultRecoverySeconds = 180
	DefaultHistory         = 5000 // default of Retained
)

// Sustained is the overload and retention benchmark. It accepts messages while workers handle them. Messages arrive
// first at the rates of publishedSchedule, and then in bursts that exceed the drain rate. The drain rate is how many
// messages per second the workers handle while no new ones arrive.
type Sustained struct {
	Database        string    // as in [Baseline]
	Seconds         int       // length of publishedSchedule; each burst lasts a quarter as long
	RecoverySeconds int       // how long the workers may take to handle the backlog after a schedule has ended
	Retained        int       // how many completed messages are loaded beforehand
	Progress        io.Writer // receives the progress display; may be nil
}

// Validate reports everything wrong with o.
func (o Sustained) Validate() error {
	checkRange := func(flag string, value, least, most int) error {
		if value < least || value > most {
			return fmt.Errorf("bench: --%s must be between %d and %d, got %d", flag, least, most, value)
		}
		return nil
	}
	return errors.Join(
		validateDatabase(o.Database),
		checkRange("seconds", o.Seconds, 10, 300),
		checkRange("recovery-seconds", o.RecoverySeconds, 10, 300),
		checkRange("retained", o.Retained, 0, 50_000),
	)
}

// Run validates o, and runs the benchmark once.
func (o Sustained) Run(ctx context.Context) (result.Sustained, error) {
	if err := o.Validate(); err != nil {
		return result.Sustained{}, err
	}
	return o.run(ctx)
}

// run is Run without the validation, so that tests can use a shorter schedule.
func (o Sustained) run(ctx context.Context) (result.Sustained, error) {
	if !isPostgres(o.Database) {
		return measureSustained(ctx, o, sqliteFiles{o.Database}.open)
	}
	return withPostgres(ctx, o.Database, func(server postgresServer) (result.Sustained, error) {
		return measureSustained(ctx, o, server.open)
	})
}

func measureSustained[Tx any](
	ctx context.Context, o Sustained, open openStoreFunc[Tx],
) (r result.Sustained, err error) {
	// The progress display has one step per second. Handling a burst takes about burstRateFactor times its length.
	progress := bench.NewProgress(o.Progress, o.Seconds+2*int(burstRateFactor*float64(o.Seconds)/burstLengthDivisor))
	defer progress.Done()
	commit, _ := bench.CommitAndCPU()
	r = result.Sustained{
		PackageVersion: commit,
		Metadata: result.SustainedMetadata{
			ConnectionMax: sustainedConnections, MeasurementConnectionMax: observerConnections,
			AcceptConcurrency: sustainedCallers, WorkerConcurrency: sustainedWorkers, EmptyPollPauseMs: result.Milliseconds(pollInterval),
			HotTenantShare: 1 - 1.0/coldEvery, HandlerDelayMs: result.Milliseconds(handlerDelay), FailEvery: failEvery,
			RecoverySeconds: float64(o.RecoverySeconds), RetainedReceipts: o.Retained,
			PayloadBytes: sustainedPayloadBytes, Payloads: distinctPayloads, PurgeBatch: purgeBatch,
		},
		Limitations: []string{
			"A run takes minutes on one machine, which is too short to reveal slow degradation or to size a deployment.",
			"The page cache is never dropped, so reads may not reach the disk.",
			"Throughput is capped by a handler that sleeps and sometimes fails on purpose. For peak rates, see bench inbox.",
			"The load generator has a fixed number of senders. What they cannot send in time counts as unsent.",
			"One tenant sends 19 of every 20 messages. Other splits may give other latencies.",
			"Only the inbox is exercised, by direct calls, and the database stays reachable throughout.",
		},
	}

	// 1. Run the published schedule, and then purge the payloads from the same database.
	err = withStore(ctx, open, sustainedConnections, func(db *inboxStore[Tx]) error {
		m := &r.Metadata
		m.Environment = db.environment
		m.WorkerEffect = "a pause before the transaction, and one INSERT in the transaction of the completion"
		if db.pool != nil { // PostgreSQL
			m.WorkerEffect = "an SQL sleep and one INSERT in the transaction of the completion"
			m.Vacuum = vacuumStatement
			m.HeldConnections = heldConnections
			m.HeldFromSecond, m.HeldToSecond = holdStart*float64(o.Seconds), holdEnd*float64(o.Seconds)
		}
		if err := db.seed(ctx, consumerName, o.Retained, sustainedPayloadBytes, false); err != nil {
			return err
		}
		var err error
		if r.Storage.Seeded, err = db.diskUsage(ctx); err != nil {
			return err
		}
		load := result.Load{Name: result.PublishedSchedule, Order: result.RoundRobin, Phases: publishedSchedule(o.Seconds)}
		messages, err := measureLoad(ctx, db, o, &load, progress)
		if err != nil {
			return err
		}
		r.Scenarios = append(r.Scenarios, load)
		return db.measureRetention(ctx, messages, &r.Storage)
	})
	if err != nil {
		return r, fmt.Errorf("bench: %s: %w", result.PublishedSchedule, err)
	}

	// 2. Measure the drain rate.
	err = withStore(ctx, open, sustainedConnections, func(db *inboxStore[Tx]) error {
		d, err := db.newConsumer(ctx, loadOptions(result.RoundRobin), &handlerConfig{delay: handlerDelay})
		if err != nil {
			return err
		}
		n := drainSampleFactor * o.Seconds
		accepted := timeCalls(ctx, sustainedCallers, n, func(i int) error {
			_, err := d.Accept(ctx, loadMessage(i))
			return err
		})
		if accepted.err != nil {
			return accepted.err
		}
		took, err := db.drain(ctx, d, n)
		r.DrainPerSecond = result.PerSecond(n, took)
		return err
	})
	if err != nil {
		return r, fmt.Errorf("bench: measure drain: %w", err)
	}

	// 3. Run two bursts above the drain rate. The first is handled round-robin by tenant, the second in arrival order.
	burst := []result.Phase{
		{Seconds: float64(o.Seconds) / burstLengthDivisor, PerSecond: math.Round(burstRateFactor * r.DrainPerSecond)},
	}
	for _, load := range []result.Load{
		{Name: result.Burst, Order: result.RoundRobin, Phases: burst},
		{Name: result.BurstInOrder, Order: result.FirstInFirstOut, Phases: burst},
	} {
		err := withStore(ctx, open, sustainedConnections, func(db *inboxStore[Tx]) error {
			err := db.seed(ctx, consumerName, o.Retained, sustainedPayloadBytes, false)
			if err == nil {
				_, err = measureLoad(ctx, db, o, &load, progress)
			}
			return err
		})
		if err != nil {
			return r, fmt.Errorf("bench: %s: %w", load.Name, err)
		}
		r.Scenarios = append(r.Scenarios, load)
	}
	judge(&r)
	r.MeasuredAt = time.Now().UTC()
	return r, nil
}

// judge sets r.Verified, which says whether every check passed, and r.Observed, which says whether the run produced
// the overload that it is meant to measure.
func judge(r *result.Sustained) {
	r.Verified = r.Storage.ChecksumPreserved && r.Storage.Duplicates == r.Storage.Redelivered
	for _, l := range r.Scenarios {
		r.Verified = r.Verified && l.Verified
		surplus := 0.0 // how many more messages arrive during the schedule than the workers can handle in that time
		for _, p := range l.Phases {
			surplus += p.Seconds * (p.PerSecond - r.DrainPerSecond)
		}
		for _, s := range l.Samples {
			if surplus > 0 && float64(s.Backlog) > surplus/2 {
				r.Observed.Backlog = true
			}
			if s.PoolQueue != nil {
				seen := *s.PoolQueue > 0 || r.Observed.PoolQueue != nil && *r.Observed.PoolQueue
				r.Observed.PoolQueue = &seen
			}
		}
	}
}

// loadOptions returns the options of a consumer that handles messages in the given order, a value of result.Load.Order.
// The consumer never deletes payloads by itself (Keep is -1).
func loadOptions(order string) delivery.Options {
	o := delivery.Options{Consumer: consumerName, Workers: sustainedWorkers, Poll: pollInterval, Keep: -1}
	if order == result.RoundRobin {
		o.Tenant = func(m delivery.Message) string { return m.ContentTopic }
	}
	return o
}

// loadMessage returns the message with the given number in a schedule. Its content topic identifies its tenant.
func loadMessage(number int) delivery.Message {
	m := newMessage(int64(number), newPayload(number%distinctPayloads, sustainedPayloadBytes))
	m.ContentTopic = hotTopic
	if number%coldEvery == 0 {
		m.ContentTopic = coldTopic
	}
	return m
}

// failsFirstAttempt reports whether the first attempt to handle a message must fail. That holds for each tenant's
// first message, and for every failEvery-th message of that tenant after it.
func failsFirstAttempt(number int) bool {
	coldBefore := (number + coldEvery - 1) / coldEvery // the cold tenant's messages before this one
	if number%coldEvery == 0 {
		return coldBefore%failEvery == 0
	}
	return (number-coldBefore)%failEvery == 0
}

// A schedule says when messages arrive. It is a sequence of phases, each with a length and a constant rate.
type schedule []result.Phase

// publishedSchedule returns the schedule of @nestarc/inbox's benchmark, scaled to the given length. The original takes
// 120 s: 30 s at 80 messages a second, 60 s at 240, and 30 s at 80. Scaling changes the phases' lengths, not the rates.
func publishedSchedule(seconds int) schedule {
	quarter := float64(seconds) / 4
	return schedule{{Seconds: quarter, PerSecond: 80}, {Seconds: 2 * quarter, PerSecond: 240}, {Seconds: quarter, PerSecond: 80}}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// length returns the duration of the schedule.
func (s schedule) length() time.Duration {
	sum := 0.0
	for _, p := range s {
		sum += p.Seconds
	}
	return seconds(sum)
}

// countDue returns how many messages are due no later than at, which is a time since the schedule's start.
func (s schedule) countDue(at time.Duration) int {
	sum := 0.0
	secondsLeft := at.Seconds()
	for _, p := range s {
		sum += min(secondsLeft, p.Seconds) * p.PerSecond
		secondsLeft -= min(secondsLeft, p.Seconds)
	}
	return int(sum + 1e-6) // the margin keeps a rounding error from losing a message
}

// dueTime returns how long after the schedule's start the message with the given number is due. Numbers start at 0.
// At 80 messages a second, message 0 is due after 1/80 s.
func (s schedule) dueTime(number int) time.Duration {
	phaseStart := 0.0
	messagesLeft := float64(number + 1)
	for _, p := range s {
		if messagesLeft <= p.Seconds*p.PerSecond {
			return seconds(phaseStart + messagesLeft/p.PerSecond)
		}
		phaseStart += p.Seconds
		messagesLeft -= p.Seconds * p.PerSecond
	}
	return s.length()
}

// acceptedMessage records the successful Accept call of one message of a schedule.
type acceptedMessage struct {
	began   time.Time // when Accept was called
	receipt delivery.Receipt
}

// measureLoad sends messages at the rates of l.Phases while workers handle them, waits up to o.RecoverySeconds until
// all are handled, and fills in l. The returned slice is indexed by message number, and has the zero value for a
// message that was not accepted.
func measureLoad[Tx any](
	ctx context.Context, db *inboxStore[Tx], o Sustained, l *result.Load, progress *bench.Progress,
) ([]acceptedMessage, error) {
	var acceptErrors errorCounts
	handler := handlerConfig{delay: handlerDelay, failsFirstAttempt: failsFirstAttempt}
	d, err := db.newConsumer(ctx, loadOptions(l.Order), &handler)
	if err != nil {
		return nil, err
	}
	if db.pool != nil {
		db.pool.waitTimes.reset() // seeding and migrating have used the pool too
	}
	plan := schedule(l.Phases)
	l.Target = plan.countDue(plan.length()) // the number of messages to send
	messages := make([]acceptedMessage, l.Target)
	var attempted, accepted atomic.Int64
	var recentAcceptTimes atomic.Pointer[timings] // latencies of the Accept calls since the last sample
	recentAcceptTimes.Store(newTimings())
	acceptTimes := newTimings()
	began := time.Now()
	at := func(t time.Duration) time.Time { return began.Add(t) }

	// 1. Start the workers, the sampler, and the goroutine that takes connections out of the pool for a while.
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	var background sync.WaitGroup
	backgroundErrs := make(chan error, 2)
	background.Go(func() { backgroundErrs <- d.Run(runCtx, nil) })
	background.Go(func() {
		for second := time.Duration(1); runCtx.Err() == nil; second++ {
			waitUntil(runCtx, at(second*sampleInterval)) // stop cuts this wait short, so that one last sample is taken
			s := result.Sample{
				Completed: db.countCompleted(), Accepted: int(accepted.Load()), Attempted: int(attempted.Load()),
			}
			if db.pool != nil {
				s.PoolQueue = new(db.pool.queueLength())
			}
			backlog, err := db.countUnfinished(ctx, consumerName)
			if err != nil {
				backgroundErrs <- err
				return
			}
			elapsed := second * sampleInterval
			if runCtx.Err() != nil {
				elapsed = time.Since(began)
			}
			s.Second = result.Milliseconds(elapsed) / 1000
			s.Target = plan.countDue(elapsed)
			s.Backlog = backlog
			s.AcceptMs = recentAcceptTimes.Swap(newTimings()).percentiles()
			l.Samples = append(l.Samples, s)
			progress.Step(fmt.Sprintf("%s, %d messages wait", l.Name, backlog))
		}
	})
	if db.pool != nil && l.Name == result.PublishedSchedule {
		background.Go(func() {
			waitUntil(runCtx, at(time.Duration(holdStart*float64(plan.length()))))
			for range heldConnections {
				if c, err := db.pool.Acquire(runCtx); err == nil {
					defer c.Release()
				}
			}
			waitUntil(runCtx, at(time.Duration(holdEnd*float64(plan.length()))))
		})
	}

	// 2. Send messages for as long as the schedule lasts.
	scheduleCtx, cancelSchedule := context.WithDeadline(ctx, at(plan.length()))
	defer cancelSchedule()
	var calls sync.WaitGroup
	callSlots := make(chan struct{}, sustainedCallers)
	for number := range l.Target {
		waitUntil(scheduleCtx, at(plan.dueTime(number)))
		select {
		case callSlots <- struct{}{}:
		case <-scheduleCtx.Done():
		}
		if time.Since(began) >= plan.length() || ctx.Err() != nil {
			break
		}
		attempted.Add(1)
		calls.Go(func() {
			defer func() { <-callSlots }()
			m := loadMessage(number)
			called := time.Now()
			receipt, err := d.Accept(ctx, m)
			took := time.Since(called)
			acceptTimes.Record(took)
			recentAcceptTimes.Load().Record(took)
			switch {
			case err != nil:
				acceptErrors.add(err)
			case receipt.Answer != delivery.Accepted:
				acceptErrors.add(fmt.Errorf("a new message was answered as %s", receipt.Answer))
			default:
				accepted.Add(1)
				messages[number] = acceptedMessage{called, receipt}
			}
		})
	}
	calls.Wait()

	// 3. Wait for the workers to handle the backlog.
	recoveryCtx, cancelRecovery := context.WithTimeout(ctx, time.Duration(o.RecoverySeconds)*time.Second)
	defer cancelRecovery()
	db.awaitCompletions(recoveryCtx, int(accepted.Load()))
	recoveryTime := time.Since(at(plan.length()))
	stop()
	background.Wait()
	close(backgroundErrs)
	for e := range backgroundErrs {
		err = errors.Join(err, e)
	}
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}

	l.Attempted = int(attempted.Load())
	l.Accepted = int(accepted.Load())
	l.Unsent = l.Target - int(attempted.Load())
	l.Accept = result.Accept{
		ElapsedMs: result.Milliseconds(plan.length()), RequestsPerSecond: result.PerSecond(l.Accepted, plan.length()),
		LatencyMs: acceptTimes.percentiles(),
	}
	if db.pool != nil {
		l.PoolWaitMs = db.pool.waitTimes.percentiles()
	}
	l.RecoveryMs = result.Milliseconds(max(0, recoveryTime))
	l.Retried = int(d.Stats().Failed)
	l.Errors = result.Errors{Accept: acceptErrors.byCode, Worker: handler.byCode}
	return messages, db.verifyLoad(ctx, l, messages)
}

// verifyLoad compares the accepted messages with the database. It sets l's results per tenant, its counts of effects
// (the rows that handlers have inserted) and of completed messages, and l.Verified.
func (s *inboxStore[Tx]) verifyLoad(ctx context.Context, l *result.Load, messages []acceptedMessage) error {
	acceptedNumbers := make(map[int64]bool)
	wantRetries := 0
	timesByIsCold := map[bool]*timings{true: newTimings(), false: newTimings()}
	for number, m := range messages {
		if m.receipt.ID == 0 { // the message was not accepted
			continue
		}
		acceptedNumbers[int64(number)] = true
		if failsFirstAttempt(number) {
			wantRetries++
		}
		if done, ok := s.completedAt[m.receipt.ID]; ok { // needs no lock, because the workers have stopped
			timesByIsCold[number%coldEvery == 0].Record(done.Sub(m.began))
		}
	}
	l.Cold = result.Tenant{Completed: timesByIsCold[true].Count(), CompletionMs: timesByIsCold[true].percentiles()}
	l.Hot = result.Tenant{Completed: timesByIsCold[false].Count(), CompletionMs: timesByIsCold[false].percentiles()}
	effects, err := s.countEffects(ctx, acceptedNumbers)
	if err != nil {
		return err
	}
	unfinished, err := s.countUnfinished(ctx, consumerName)
	l.Effects = effects.committed
	l.Missing = effects.missing
	l.Duplicated = effects.duplicated
	l.Completed = l.Accepted - unfinished
	l.Verified = effects == effectCounts{committed: l.Accepted} && unfinished == 0 && l.Retried == wantRetries &&
		len(l.Errors.Accept)+len(l.Errors.Worker) == 0
	return err
}

func waitUntil(ctx context.Context, t time.Time) {
	select {
	case <-time.After(time.Until(t)):
	case <-ctx.Done():
	}
}

// measureRetention purges the payloads of all completed messages. It records in r how long that took, and the disk
// usage before and after. It then checks that the inbox still recognises copies of the messages as duplicates.
func (s *inboxStore[Tx]) measureRetention(
	ctx context.Context, messages []acceptedMessage, r *result.Storage,
) (err error) {
	if r.CompletedReceipts, r.Checksum, err = s.checksumReceipts(ctx); err != nil {
		return err
	}
	if r.Before, err = s.diskUsage(ctx); err != nil {
		return err
	}
	queue, err := s.observer.Queue(ctx, consumerName, false)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := s.purge(ctx, queue.ID, purgeBatch); err != nil {
		return fmt.Errorf("purge: %w", err)
	}
	r.PurgeMs = result.Milliseconds(time.Since(began))
	began = time.Now()
	if err := s.vacuum(ctx); err != nil {
		return fmt.Errorf("vacuum: %w", err)
	}
	if s.pool != nil {
		r.VacuumMs = result.Milliseconds(time.Since(began))
	}
	if r.After, err = s.diskUsage(ctx); err != nil {
		return err
	}

	d, err := s.newConsumer(ctx, loadOptions(result.RoundRobin), &handlerConfig{})
	if err != nil {
		return err
	}
	for number, m := range messages {
		if m.receipt.ID == 0 || r.Redelivered == maxRedeliveries {
			continue
		}
		r.Redelivered++
		again, err := d.Accept(ctx, loadMessage(number))
		if err != nil {
			return fmt.Errorf("accept again: %w", err)
		}
		if again.Answer == delivery.Duplicate && again.ID == m.receipt.ID && again.State == delivery.StateCompleted {
			r.Duplicates++
		}
	}
	requeued, err := s.countUnfinished(ctx, consumerName) // copies that were queued as new work
	if err != nil {
		return err
	}
	r.Duplicates = max(0, r.Duplicates-requeued)
	n, sum, err := s.checksumReceipts(ctx)
	r.ChecksumPreserved = n == r.CompletedReceipts && sum == r.Checksum
	return err
}
