package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/annotate"
	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/textfile"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

type diffCommand struct {
	Before string   `arg:"" help:"Result from before the change: a bench.json or its directory, a bench.csv or sites.csv, Go benchmark lines, a trace, or msgpath.lock."`
	After  []string `arg:"" help:"Result from after the change. Several, such as the traces of all packages, may follow a lock file."`

	MoreBefore   []string `name:"before" placeholder:"FILE" sep:"none" help:"Another file of the same side; may be repeated."`
	MoreAfter    []string `name:"after" placeholder:"FILE" sep:"none" help:"Another file of the same side; may be repeated."`
	Format       string   `enum:"text,markdown,csv,json,github" default:"text" help:"text, markdown, csv, json, or github for GitHub Actions annotations."`
	StrictTimes  bool     `help:"Exit with 1 also if a scenario and path became slower, and with 4 if there are too few runs, or the times are not comparable."`
	StrictAllocs bool     `help:"Exit with 1 also if allocations rose by more than 1 % or allocated bytes by more than 2 %, and with 4 if there are none to compare. For a trace, the margins are 0.5 steady allocations per message and 2 % + 64 B."`
}

// Run compares two sides.
func (d *diffCommand) Run(out *output) error {
	before, err := readRuns(append([]string{d.Before}, d.MoreBefore...))
	if err != nil {
		return err
	}
	// Of "diff old/* new/*", all files but the first would be taken for the side after, and pass as new.
	if len(d.After) > 1 && !isLock(before) {
		return fmt.Errorf("%s: several results may follow only a lock file: give further files with --before or --after", d.After[1])
	}
	after, err := readRuns(append(d.After, d.MoreAfter...))
	if err != nil {
		return err
	}
	return out.printDiff(diff.Compare(before, after, diff.Options{StrictTimes: d.StrictTimes, StrictAllocs: d.StrictAllocs}), d.Format)
}

func isLock(r verdict.Record) bool {
	return slices.ContainsFunc(r.Runs, func(run verdict.Run) bool { return evidence.FormatOf(run).IsLock() })
}

// printDiff prints a comparison, and sets the exit code.
func (out *output) printDiff(result diff.Result, format string) error {
	out.code = result.Exit
	return annotate.Output{Title: "msgpath diff"}.Write(out.stdout, format, result)
}

// howToAccept has the steps of CONTRIBUTING.md for an intended rise.
const howToAccept = "raise any limit in bench/budgets that it exceeds, run make lock and .ci/documents baseline, and commit the result"

// checkLock prints how the counts of a run differ from msgpath.lock. Any difference is exit
// code 1: a lock file that is out of date would hide the next rise. The run is of the whole
// lock or of a part of it.
func checkLock(w io.Writer, run verdict.Record, whole bool) (code int, err error) {
	lock, err := readLock(run, whole)
	if err != nil {
		return 0, err
	}
	compared := diff.Compare(lock, run, diff.Options{EveryChange: true})
	err = diff.WriteText(w, compared)
	if err != nil {
		return compared.Exit, err
	}
	switch {
	case compared.Exit == verdict.ExitOK:
		_, err = fmt.Fprintln(w, "Counters do not see uncounted work, such as a new copy. make vet and make bench-msgpath do.")
	case compared.Exit != verdict.ExitFailed:
	case slices.ContainsFunc(compared.Causes, func(c diff.Cause) bool { return !c.Better }):
		_, err = io.WriteString(w, "\n"+verdict.Wrap("", "", "If the rise is intended, "+howToAccept+"."))
	default:
		_, err = fmt.Fprintln(w, "\nThe counts differ from msgpath.lock, and none rose. To record them, run make lock.")
	}
	return compared.Exit, err
}

// refuse ends a command that cannot use its run with the exit code of an invalid run.
func (out *output) refuse(why error) error {
	out.code = verdict.ExitUnusable
	_, err := fmt.Fprintln(out.stderr, "msgpath:", escape.Line(why.Error()))
	return err
}

type lockCommand struct {
	Runs []string `arg:"" optional:"" name:"run" help:"Results to take the counts from. Default: msgpath counts this project's paths itself."`
	Out  string   `name:"output" short:"o" default:"-" placeholder:"FILE" help:"Output file; - is stdout."`
}

// Run writes the counts of a run as a lock file.
func (l *lockCommand) Run(ctx context.Context, out *output) error {
	var run verdict.Record
	var err error
	if len(l.Runs) > 0 {
		run, err = readRuns(l.Runs)
	} else {
		o := bench.CountsOptions()
		o.Progress = out.stderr
		run, err = bench.Run(ctx, o)
	}
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if err := verdict.WriteLock(&text, evidence.Check(run)); err != nil {
		return out.refuse(err)
	}
	if l.Out == "-" {
		_, err = text.WriteTo(out.stdout)
		return err
	}
	var before []byte
	if !textfile.IsDevice(l.Out) {
		before, _ = os.ReadFile(l.Out) // it may not be there yet
	}
	if err := textfile.Replace(l.Out, text.Bytes()); err != nil {
		return err
	}
	changed := "written"
	if bytes.Equal(before, text.Bytes()) {
		changed = "as it was"
	}
	_, err = fmt.Fprintf(out.stdout, "%s: %s\n", filepath.Clean(l.Out), changed)
	return err
}
