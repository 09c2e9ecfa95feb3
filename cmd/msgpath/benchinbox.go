package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/inboxbench"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/text/escape"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// databaseFlag is the --database flag of bench inbox and bench sustained, the two benchmarks of package delivery.
type databaseFlag struct {
	Database string `default:"disk" placeholder:"DATABASE" help:"disk (an SQLite file in a temporary directory), sqlite:FILE (created for each scenario and removed), postgres:private (a temporary PostgreSQL server, on disk with fsync), postgres:tmpfs (the same in memory) or postgres://USER@HOST/DATABASE (creates and drops databases on that server). Default: disk."`
}

// inboxCommand measures how fast the inbox accepts and handles messages. Its results have the type inbox.Baseline.
type inboxCommand struct {
	Runs       int   `default:"1" help:"Runs of all scenarios. Default: 1."`
	Iterations int   `default:"${iterations}" help:"Messages accepted in each scenario. Default: ${iterations}."`
	Retained   []int `default:"${retained}" help:"Numbers of completed receipts to preload, comma separated. Each adds two scenarios. Default: ${retained}."`
	Strict     bool  `help:"Exit with 1 if a speedup goal is missed."`
	databaseFlag
}

// Run prints the result as JSON.
func (c *inboxCommand) Run(ctx context.Context, out *output) error {
	c.unsetPostgresEnv()
	runs, err := inboxbench.Baseline{
		Database: c.Database, Runs: c.Runs, Iterations: c.Iterations, Retained: c.Retained, Progress: out.stderr,
	}.Run(ctx)
	if err := printInbox(ctx, out, err, runs...); err != nil || !c.Strict {
		return err
	}
	return out.requireGoals(runs)
}

// requireGoals prints each goal that runs missed, and sets the exit code to ExitFailed unless a run is already invalid.
// A goal is a minimum speedup of the inbox over a simpler implementation. It is an error if runs have no goals.
func (o *output) requireGoals(runs []inbox.Baseline) error {
	hasGoals := false
	for _, run := range runs {
		hasGoals = hasGoals || slices.ContainsFunc(run.Controls, func(c inbox.Control) bool { return c.LeastGain > 0 })
		for _, missed := range run.MissedGoals() {
			fmt.Fprintln(o.stderr, "msgpath:", escape.Line(missed))
			o.code = outcome.Worst(o.code, verdict.ExitFailed)
		}
	}
	if !hasGoals {
		return errors.New("--strict: the results have no speedup goals; only bench inbox sets them")
	}
	return nil
}

// sustainedCommand overloads the inbox, and measures its backlog, recovery time and storage.
type sustainedCommand struct {
	Seconds         int `default:"${seconds}" help:"Duration of the load schedule in seconds, 10 to 300. Two bursts follow, each a quarter as long. Default: ${seconds}."`
	RecoverySeconds int `default:"${recovery}" help:"Time limit in seconds for draining the backlog, 10 to 300. Default: ${recovery}."`
	Retained        int `default:"${history}" help:"Completed messages to preload, up to 50000. Default: ${history}."`
	databaseFlag
}

// Run prints the result as JSON.
func (c *sustainedCommand) Run(ctx context.Context, out *output) error {
	c.unsetPostgresEnv()
	run, err := inboxbench.Sustained{
		Database: c.Database, Seconds: c.Seconds, RecoverySeconds: c.RecoverySeconds, Retained: c.Retained, Progress: out.stderr,
	}.Run(ctx)
	return printInbox(ctx, out, err, run)
}

// unsetPostgresEnv unsets PGHOST, PGSERVICE and the like, unless --database is a URL. The driver would otherwise
// apply them to the benchmark's own temporary server.
func (f databaseFlag) unsetPostgresEnv() {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") && !strings.Contains(f.Database, "://") {
			os.Unsetenv(name)
		}
	}
}

// printInbox prints runs on stdout and their problems on stderr. If the benchmark failed with runErr, it returns that
// error instead.
func printInbox[Run interface {
	inbox.Baseline | inbox.Sustained
	Problems() []string
}](ctx context.Context, out *output, runErr error, runs ...Run) error {
	if ctx.Err() != nil { // report the interruption, whatever runErr is
		return ctx.Err()
	}
	if runErr != nil {
		return runErr
	}
	for _, r := range runs {
		for _, problem := range r.Problems() {
			fmt.Fprintln(out.stderr, "msgpath:", problem)
			out.code = verdict.ExitUnusable
		}
	}
	return inbox.Write(out.stdout, runs...)
}
