package inboxbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// Defaults of [BaselineOptions].
const (
	DefaultIterations = 500
	DefaultRetained   = 10_000
)

// BaselineOptions configure the throughput benchmark of the inbox in package delivery. The inbox stores ("accepts")
// each incoming message in a database, and later runs a handler that completes the message.
type BaselineOptions struct {
	Database   string    // disk, sqlite:FILE, [PostgresDisk], [PostgresMemory] or the URL of a server
	Runs       int       // number of times that each scenario is run
	Iterations int       // messages accepted in a scenario
	Retained   []int     // numbers of completed messages to preload; each adds two scenarios
	Progress   io.Writer // may be nil
}

// Validate reports everything wrong with o.
func (o BaselineOptions) Validate() error {
	errs := []error{validateDatabase(o.Database)}
	if o.Runs < 1 {
		errs = append(errs, fmt.Errorf("bench: --runs must be at least 1, got %d", o.Runs))
	}
	if o.Iterations < 10 {
		errs = append(errs, fmt.Errorf("bench: --iterations must be at least 10, got %d: one scenario sends each message ten times", o.Iterations))
	}
	for _, n := range o.Retained {
		if n < 1 {
			errs = append(errs, fmt.Errorf("bench: --retained must be at least 1, got %d: fresh_unique already covers an empty inbox", n))
		}
	}
	return errors.Join(errs...)
}

// Run measures how fast the inbox accepts messages and then handles them. The scenarios differ in how many completed
// messages the inbox holds at the start, and in whether the messages include duplicates.
func (o BaselineOptions) Run(ctx context.Context) ([]inbox.Baseline, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	return Baseline{Harness: inboxHarness(o.Database, o.Progress), Runs: o.Runs, Iterations: o.Iterations, Retained: o.Retained}.Run(ctx)
}

// Defaults of [SustainedOptions].
const (
	DefaultSeconds         = 120
	DefaultRecoverySeconds = 180
	DefaultHistory         = 5000 // default of Retained
)

// SustainedOptions configure the inbox's overload and retention benchmark.
type SustainedOptions struct {
	Database        string    // as in [BaselineOptions]
	Seconds         int       // length of the phase with fixed rates; each burst after it lasts a quarter as long
	RecoverySeconds int       // time limit for draining the backlog
	Retained        int       // completed messages loaded beforehand
	Progress        io.Writer // may be nil
}

// Validate reports everything wrong with o.
func (o SustainedOptions) Validate() error {
	errs := []error{validateDatabase(o.Database)}
	for _, f := range []struct {
		name            string
		value, min, max int
	}{{"seconds", o.Seconds, 10, 300}, {"recovery-seconds", o.RecoverySeconds, 10, 300}, {"retained", o.Retained, 0, 50_000}} {
		if f.value < f.min || f.value > f.max {
			errs = append(errs, fmt.Errorf("bench: --%s must be between %d and %d, got %d", f.name, f.min, f.max, f.value))
		}
	}
	return errors.Join(errs...)
}

// Run accepts and handles messages concurrently. Messages first arrive at the fixed rates of the benchmark of
// @nestarc/inbox, an inbox for Node.js (see docs/benchmarks/sustained.md). They then arrive in bursts, faster than they
// can be handled.
func (o SustainedOptions) Run(ctx context.Context) (inbox.Sustained, error) {
	if err := o.Validate(); err != nil {
		return inbox.Sustained{}, err
	}
	return Sustained{Harness: inboxHarness(o.Database, o.Progress), Seconds: o.Seconds, RecoverySeconds: o.RecoverySeconds, Retained: o.Retained}.Run(ctx)
}

func validateDatabase(name string) error {
	file, isFile := strings.CutPrefix(name, "sqlite:")
	switch {
	case name == sqliteDisk, name == PostgresDisk, name == PostgresMemory, isFile && file != "" && file[0] != ':',
		strings.HasPrefix(name, "postgres://"), strings.HasPrefix(name, "postgresql://"):
		return nil
	}
	return fmt.Errorf("bench: --database must be %s, sqlite:FILE, %s, %s or postgres://USER@HOST/DATABASE, got %q", sqliteDisk, PostgresDisk, PostgresMemory, name)
}

func inboxHarness(database string, progress io.Writer) Harness {
	commit, cpu := bench.CommitAndCPU()
	return Harness{
		Database: database, Commit: commit, CPU: cpu,
		Progress: func(steps int) Progress { return bench.NewProgress(progress, steps) },
	}
}
