package proof

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/crashlab/internal/actor"
	"github.com/msgpath/msgpath/internal/base/crashpoint"
	"github.com/msgpath/msgpath/internal/process/procgroup"
	"github.com/msgpath/msgpath/internal/process/selfbuild"
)

// Options configure Prove.
type Options struct {
	// Source is the directory of a msgpath checkout from which the processes are compiled. If it is "", Prove uses
	// the current directory if that is a checkout, and otherwise the source that the running binary was built from.
	Source string

	Postgres string                // URL of an empty PostgreSQL database; "" means two SQLite files for each order
	Nodes    bool                  // send messages between two relay nodes instead of through a file
	Progress func(done, total int) // if not nil, is called after each order
	Log      io.Writer             // if not nil, gets a line that says which source is compiled
}

// source returns the source tree from which the processes are compiled.
func (o Options) source() (selfbuild.Source, error) {
	if dir := cmp.Or(o.Source, "."); selfbuild.IsCheckout(dir) {
		dir, err := filepath.Abs(dir)
		return selfbuild.Source{Dir: dir}, err
	}
	if o.Source != "" {
		return selfbuild.Source{}, fmt.Errorf("%s is not a checkout of msgpath", o.Source)
	}
	source, err := selfbuild.Own()
	if err != nil {
		err = fmt.Errorf("%w: run the proof in a checkout of msgpath", err)
	}
	return source, err
}

// prover runs the test cases of a proof. Each is called an order, because its processes handle a single order.
type prover struct {
	Options
	dir        string // temporary directory
	program    string // path of the compiled actor program
	commit     string // the commit that program was built from
	templateDB []byte // an SQLite database with all tables, copied for each order
}

// Prove runs a test case, called an order, for each combination whose consumer is crashlab.NoDedup or crashlab.Inbox.
// It also runs some orders whose consumer acknowledges before the effect. With o.Nodes it runs only the combinations
// with an inbox and without extra deliveries. An order whose outcome differs from the model of package crashlab is
// recorded in the report, and is not an error.
func Prove(ctx context.Context, o Options) (r crashlab.Report, err error) {
	if runtime.GOOS == "windows" {
		return r, errors.New("proof: the crash proof needs SIGKILL and is not supported on Windows: run it on Linux, macOS or WSL")
	}
	p := prover{Options: o}
	defer func() { err = errors.Join(err, os.RemoveAll(p.dir)) }()
	if err := p.prepare(ctx); err != nil {
		return r, fmt.Errorf("proof: %w", err)
	}
	return p.prove(ctx, planOrders(o.Nodes))
}

// prepare compiles the actor program, and creates the tables in PostgreSQL or in p.templateDB.
func (p *prover) prepare(ctx context.Context) (err error) {
	if p.dir, err = os.MkdirTemp("", "msgpath-crashlab-"); err != nil {
		return err
	}
	p.program = filepath.Join(p.dir, "process")
	pkg := "crashlab/internal/actor/files"
	if p.Nodes {
		pkg = "crashlab/internal/actor/nodes"
	}
	source, err := p.source()
	if err != nil {
		return err
	}
	if p.Log != nil {
		fmt.Fprintf(p.Log, "compiling the crash lab's processes from %s\n", source)
	}
	if err := source.Build(ctx, pkg, "crashpoints", p.program); err != nil {
		return err
	}
	p.commit = source.Revision(ctx)

	if p.Postgres != "" {
		return createTables(ctx, p.Postgres, actor.OpenPostgres)
	}
	file := filepath.Join(p.dir, "template.db")
	if err := createTables(ctx, file, actor.OpenSQLite); err != nil {
		return err
	}
	p.templateDB, err = os.ReadFile(file)
	return err
}

// prove runs all orders, several at once.
func (p *prover) prove(ctx context.Context, orders []orderPlan) (crashlab.Report, error) {
	began := time.Now()
	r := crashlab.Report{
		Date: began.UTC().Truncate(time.Second), Commit: p.commit, Database: "SQLite", Transport: "file",
		CPUs: runtime.NumCPU(), Orders: make([]crashlab.Order, len(orders)),
	}
	if p.Postgres != "" {
		r.Database = "PostgreSQL"
	}
	if p.Nodes {
		r.Transport = "gossipsub"
	}
	var running errgroup.Group
	running.SetLimit(2 * runtime.NumCPU()) // more than one per CPU: most orders wait for a lease or for the disk
	var progressMu sync.Mutex
	finished := 0
	for i, o := range orders {
		running.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			o.Number = i
			r.Orders[i] = p.runOrder(ctx, o)
			progressMu.Lock()
			defer progressMu.Unlock()
			finished++
			if p.Progress != nil {
				p.Progress(finished, len(orders))
			}
			return nil
		})
	}
	_ = running.Wait() // always nil: failures are recorded in r as mismatches
	r.Seconds = time.Since(began).Seconds()
	return r, ctx.Err()
}

func createTables[Tx any](ctx context.Context, database string, open func(context.Context, string) (actor.Database[Tx], error)) error {
	db, err := open(ctx, database)
	if err != nil {
		return err
	}
	return errors.Join(db.Create(ctx), db.Close())
}

// sideResult is the outcome of the processes of one side: the producer with its dispatcher, or the consumer.
type sideResult struct {
	started int      // number of processes
	killed  []string // crash points at which processes were killed
	err     error    // set if a process did not end as planned; the side's remaining processes do not run
}

// runOrder runs the processes of one order and compares the outcome with the model.
func (p *prover) runOrder(ctx context.Context, o orderPlan) crashlab.Order {
	result := crashlab.Order{Combination: o.Combination, Acknowledges: crashlab.Completed, Killed: []string{}}
	if o.Early {
		result.Acknowledges = crashlab.Accepted
	}
	dir := filepath.Join(p.dir, fmt.Sprint(o.Number))
	databases, err := p.prepareDatabases(dir)
	defer os.RemoveAll(dir)
	if err != nil {
		result.Mismatch = err.Error()
		return result
	}
	o.Journal = actor.Journal(filepath.Join(dir, "journal"))

	// 1. Run the processes. With relay nodes both sides run at the same time; otherwise the producer's side is first.
	runSide := func(processes []processPlan) (s sideResult) {
		job := o.Job
		for _, proc := range processes {
			job.Role, job.Database = proc.role, databases[proc.role]
			// With a crash point the process runs twice: once to be killed there, and once to finish.
			for _, crashPoint := range slices.Compact([]string{proc.crashPoint, ""}) {
				s.started++
				if s.err = p.runProcess(ctx, job, crashPoint); s.err != nil {
					return s
				}
				if crashPoint != "" {
					s.killed = append(s.killed, crashPoint)
				}
			}
		}
		return s
	}
	var producerSide, consumerSide sideResult
	var consumerDone sync.WaitGroup
	consumerIndex := len(o.processes) - 1
	if p.Nodes {
		consumerDone.Go(func() { consumerSide = runSide(o.processes[consumerIndex:]) })
	}
	producerSide = runSide(o.processes[:consumerIndex])
	journalErr := o.Journal.Add(actor.Event{Actor: actor.Producer, What: actor.Rests})
	if !p.Nodes {
		consumerSide = runSide(o.processes[consumerIndex:])
	}
	consumerDone.Wait()
	result.Processes = producerSide.started + consumerSide.started
	result.Killed = slices.Concat(result.Killed, producerSide.killed, consumerSide.killed)

	// 2. Compare the journal and the databases with the model.
	got := crashlab.State{Combination: o.Combination}
	events, err := o.Journal.Events()
	if p.Postgres != "" {
		err = errors.Join(err, readState(ctx, o, &got, events, databases, actor.OpenPostgres))
	} else {
		err = errors.Join(err, readState(ctx, o, &got, events, databases, actor.OpenSQLite))
	}
	result.Publications = got.Publications
	result.Deliveries = got.Deliveries
	result.Effects = got.Effects
	result.Verdict = got.Verdict()
	want := crashlab.State{
		Combination: o.Combination, Order: o.want.Order, Pending: o.want.Pending,
		Publications: o.want.Publications, Deliveries: o.want.Deliveries, Effects: o.want.Effects,
	}
	if p.Nodes {
		want.Deliveries = got.Deliveries // not compared: gossipsub has no acknowledgements, so it does not redeliver
	}
	err = errors.Join(producerSide.err, journalErr, consumerSide.err, err)
	if err == nil && got != want {
		err = errors.New("the databases are not as the model says")
	}
	if err != nil && ctx.Err() == nil {
		result.Mismatch = fmt.Sprintf("%v\npublications %d, deliveries %d, effects %d\n\n%s\nThe model:\n%s",
			err, got.Publications, got.Deliveries, got.Effects, actor.Format(events), o.want)
	}
	return result
}

// prepareDatabases creates dir, and in it the SQLite files of one order unless p uses PostgreSQL. It returns the
// database of each role.
func (p *prover) prepareDatabases(dir string) (map[string]string, error) {
	databases := map[string]string{actor.Producer: p.Postgres, actor.Dispatcher: p.Postgres, actor.Consumer: p.Postgres}
	if err := os.Mkdir(dir, 0o700); err != nil || p.Postgres != "" {
		return databases, err
	}
	producer, consumer := filepath.Join(dir, "producer.db"), filepath.Join(dir, "consumer.db")
	databases[actor.Producer] = producer
	databases[actor.Dispatcher] = producer
	databases[actor.Consumer] = consumer
	return databases, errors.Join(os.WriteFile(producer, p.templateDB, 0o600), os.WriteFile(consumer, p.templateDB, 0o600))
}

// runProcess runs one process and waits for it. If crashPoint is not "", it is an error unless the process dies there.
func (p *prover) runProcess(ctx context.Context, job actor.Job, crashPoint string) error {
	jobJSON, err := json.Marshal(job)
	if err != nil {
		return err
	}
	processCtx, cancel := context.WithTimeout(ctx, actor.Limit)
	defer cancel()
	cmd := exec.CommandContext(processCtx, p.program, string(jobJSON))
	procgroup.Isolate(cmd) // Ctrl-C reaches only the prover, which then kills its child processes
	if crashPoint != "" {
		cmd.Env = append(os.Environ(), crashpoint.Variable+"="+crashPoint+":1")
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	err = cmd.Run()
	if processCtx.Err() != nil {
		return fmt.Errorf("%s was still at work: %w", job.Role, processCtx.Err())
	}
	killed := cmd.ProcessState != nil && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
	switch {
	case crashPoint != "" && killed:
		return job.Journal.Add(actor.Event{Actor: job.Role, What: "is killed at " + crashPoint})
	case crashPoint != "":
		return fmt.Errorf("%s did not come to %s: %w\n%s", job.Role, crashPoint, err, stderr.String())
	case err != nil:
		return fmt.Errorf("%s: %w\n%s", job.Role, err, stderr.String())
	}
	return nil
}

// readState fills s with the outcome of order o, which it reads from the journal's events and from the databases.
func readState[Tx any](ctx context.Context, o orderPlan, s *crashlab.State, events []actor.Event, databases map[string]string, open func(context.Context, string) (actor.Database[Tx], error)) error {
	seenKeys := make(map[string]bool)
	for _, e := range events {
		switch e.What {
		case actor.Published:
			s.Publications++
		case actor.Delivered:
			s.Deliveries++
		case actor.Called:
			if seenKeys[e.Key] && o.Provider == crashlab.Key {
				continue // the provider ignores a call whose key it has seen
			}
			seenKeys[e.Key] = true
			s.Effects++
		}
	}
	for role, table := range map[string]string{actor.Producer: "orders", actor.Consumer: "invoices"} {
		db, err := open(ctx, databases[role])
		if err != nil {
			return err
		}
		defer db.Close()
		rows, err := db.Rows(ctx, table, o.Number)
		if err != nil {
			return err
		}
		if role == actor.Consumer {
			s.Effects += rows
		} else {
			s.Order = rows > 0
			if rows > 1 {
				return fmt.Errorf("the order was stored %d times", rows)
			}
		}
		queues, err := db.Status(ctx)
		if err != nil {
			return err
		}
		for _, q := range queues {
			if q.Consumer == actor.Name(role, o.Number) && q.Pending+q.Dead > 0 {
				s.Pending = true
			}
		}
	}
	return nil
}
