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
	"github.com/msgpath/msgpath/crashlab/actor"
	"github.com/msgpath/msgpath/internal/crashpoint"
	"github.com/msgpath/msgpath/internal/procgroup"
	"github.com/msgpath/msgpath/internal/selfbuild"
)

// Options say what is proved.
type Options struct {
	Source   string                // checkout of msgpath; "": the current directory if it is one, else the running binary's source
	Postgres string                // URL of an empty PostgreSQL database; "": SQLite files, two for each order
	Nodes    bool                  // messages travel between two relay nodes, and not in a file
	Progress func(done, total int) // called after each order; nil: not called
	Log      io.Writer             // told which source is compiled; nil: silent
}

// source returns what the processes are compiled from.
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

// prover runs orders.
type prover struct {
	Options
	dir      string
	program  string
	commit   string // of program
	template []byte // SQLite database with all tables
}

// Prove runs the processes of each combination that a consumer without any memory may have, or one
// with an inbox, and then of some orders that are acknowledged early. Between nodes it does so with an
// inbox and without extra deliveries. A mismatch is no error.
func Prove(ctx context.Context, o Options) (r crashlab.Report, err error) {
	if runtime.GOOS == "windows" {
		return r, errors.New("proof: the crash proof needs SIGKILL and is not supported on Windows: run it on Linux, macOS or WSL")
	}
	p := prover{Options: o}
	defer func() { err = errors.Join(err, os.RemoveAll(p.dir)) }()
	if err := p.prepare(ctx); err != nil {
		return r, fmt.Errorf("proof: %w", err)
	}
	return p.prove(ctx, orders(o.Nodes))
}

// prepare compiles the program and makes the tables.
func (p *prover) prepare(ctx context.Context) (err error) {
	if p.dir, err = os.MkdirTemp("", "msgpath-crashlab-"); err != nil {
		return err
	}
	p.program = filepath.Join(p.dir, "process")
	pkg := "crashlab/actor/files"
	if p.Nodes {
		pkg = "crashlab/actor/nodes"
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
		return create(ctx, p.Postgres, actor.OpenPostgres)
	}
	file := filepath.Join(p.dir, "template.db")
	if err := create(ctx, file, actor.OpenSQLite); err != nil {
		return err
	}
	p.template, err = os.ReadFile(file)
	return err
}

// prove runs all orders, several at once.
func (p *prover) prove(ctx context.Context, orders []order) (crashlab.Report, error) {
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
	running.SetLimit(2 * runtime.NumCPU()) // most wait for a lease or for the disk
	var reporting sync.Mutex
	finished := 0
	for i, o := range orders {
		running.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			o.Number = i
			r.Orders[i] = p.run(ctx, o)
			reporting.Lock()
			defer reporting.Unlock()
			if finished++; p.Progress != nil {
				p.Progress(finished, len(orders))
			}
			return nil
		})
	}
	_ = running.Wait() // mismatches are in r
	r.Seconds = time.Since(began).Seconds()
	return r, ctx.Err()
}

func create[Tx any](ctx context.Context, database string, open func(context.Context, string) (actor.Database[Tx], error)) error {
	db, err := open(ctx, database)
	if err != nil {
		return err
	}
	return errors.Join(db.Create(ctx), db.Close())
}

// side is what became of the processes of one side.
type side struct {
	started int
	killed  []string
	err     error // of a process that did not end as planned, and was the last
}

// run runs the processes of one order and returns what came of it.
func (p *prover) run(ctx context.Context, o order) crashlab.Order {
	result := crashlab.Order{Combination: o.Combination, Acknowledges: crashlab.Completed, Killed: []string{}}
	if o.Early {
		result.Acknowledges = crashlab.Accepted
	}
	dir := filepath.Join(p.dir, fmt.Sprint(o.Number))
	databases, err := p.databases(dir)
	defer os.RemoveAll(dir)
	if err != nil {
		result.Mismatch = err.Error()
		return result
	}
	o.Journal = actor.Journal(filepath.Join(dir, "journal"))

	// 1. The processes. Two nodes run at the same time.
	live := func(lives []life) (s side) {
		job := o.Job
		for _, l := range lives {
			job.Role, job.Database = l.role, databases[l.role]
			for _, dies := range slices.Compact([]string{l.dies, ""}) { // after a death comes another process
				s.started++
				if s.err = p.start(ctx, job, dies); s.err != nil {
					return s
				}
				if dies != "" {
					s.killed = append(s.killed, dies)
				}
			}
		}
		return s
	}
	var producing, consuming side
	var both sync.WaitGroup
	last := len(o.lives) - 1
	if p.Nodes {
		both.Go(func() { consuming = live(o.lives[last:]) })
	}
	producing = live(o.lives[:last])
	rests := o.Journal.Add(actor.Event{Actor: actor.Producer, What: actor.Rests})
	if !p.Nodes {
		consuming = live(o.lives[last:])
	}
	both.Wait()
	result.Processes = producing.started + consuming.started
	result.Killed = slices.Concat(result.Killed, producing.killed, consuming.killed)

	// 2. What they have left, beside the model.
	got := crashlab.State{Combination: o.Combination}
	events, err := o.Journal.Events()
	if p.Postgres != "" {
		err = errors.Join(err, count(ctx, o, &got, events, databases, actor.OpenPostgres))
	} else {
		err = errors.Join(err, count(ctx, o, &got, events, databases, actor.OpenSQLite))
	}
	result.Publications, result.Deliveries, result.Effects, result.Verdict = got.Publications, got.Deliveries, got.Effects, got.Verdict()
	want := crashlab.State{
		Combination: o.Combination, Order: o.want.Order, Pending: o.want.Pending,
		Publications: o.want.Publications, Deliveries: o.want.Deliveries, Effects: o.want.Effects,
	}
	if p.Nodes {
		want.Deliveries = got.Deliveries // gossipsub acknowledges nothing, and so repeats nothing
	}
	err = errors.Join(producing.err, rests, consuming.err, err)
	if err == nil && got != want {
		err = errors.New("the databases are not as the model says")
	}
	if err != nil && ctx.Err() == nil {
		result.Mismatch = fmt.Sprintf("%v\npublications %d, deliveries %d, effects %d\n\n%s\nThe model:\n%s",
			err, got.Publications, got.Deliveries, got.Effects, actor.Format(events), o.want)
	}
	return result
}

// databases returns the database of each role, and makes those of an order in dir.
func (p *prover) databases(dir string) (map[string]string, error) {
	all := map[string]string{actor.Producer: p.Postgres, actor.Dispatcher: p.Postgres, actor.Consumer: p.Postgres}
	if err := os.Mkdir(dir, 0o700); err != nil || p.Postgres != "" {
		return all, err
	}
	producer, consumer := filepath.Join(dir, "producer.db"), filepath.Join(dir, "consumer.db")
	all[actor.Producer], all[actor.Dispatcher], all[actor.Consumer] = producer, producer, consumer
	return all, errors.Join(os.WriteFile(producer, p.template, 0o600), os.WriteFile(consumer, p.template, 0o600))
}

// start runs one process to its end, which is at the point dies unless that is "".
func (p *prover) start(ctx context.Context, job actor.Job, dies string) error {
	text, err := json.Marshal(job)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, actor.Limit)
	defer cancel()
	cmd := exec.CommandContext(limited, p.program, string(text))
	procgroup.Isolate(cmd) // Ctrl-C reaches this process alone, which then kills the others
	if dies != "" {
		cmd.Env = append(os.Environ(), crashpoint.Variable+"="+dies+":1")
	}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	err = cmd.Run()
	if limited.Err() != nil {
		return fmt.Errorf("%s was still at work: %w", job.Role, limited.Err())
	}
	killed := cmd.ProcessState != nil && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
	switch {
	case dies != "" && killed:
		return job.Journal.Add(actor.Event{Actor: job.Role, What: "is killed at " + dies})
	case dies != "":
		return fmt.Errorf("%s did not come to %s: %w\n%s", job.Role, dies, err, stderr.String())
	case err != nil:
		return fmt.Errorf("%s: %w\n%s", job.Role, err, stderr.String())
	}
	return nil
}

// count adds to s what the journal and the databases have of an order.
func count[Tx any](ctx context.Context, o order, s *crashlab.State, events []actor.Event, databases map[string]string, open func(context.Context, string) (actor.Database[Tx], error)) error {
	keys := make(map[string]bool)
	for _, e := range events {
		switch e.What {
		case actor.Published:
			s.Publications++
		case actor.Delivered:
			s.Deliveries++
		case actor.Called:
			if keys[e.Key] && o.Provider == crashlab.Key {
				continue // the provider knows the call
			}
			keys[e.Key] = true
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
		} else if s.Order = rows > 0; rows > 1 {
			return fmt.Errorf("the order was stored %d times", rows)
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
