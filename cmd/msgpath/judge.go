package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/textfile"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
	"github.com/msgpath/msgpath/verdict/report"
)

// judged compares a run of this project with the lock file and the budgets that the
// program carries. Of a run with none of their scenarios and paths, as of another project,
// it returns the run alone.
func judged(run verdict.Record) (report.Page, error) {
	page := report.Page{Run: run}
	lock, err := readLock(run, false)
	if err != nil || len(lock.Runs) == 0 {
		return page, err
	}
	budgets, err := readBudgets(nil)
	if err != nil {
		return page, err
	}
	// A mesh has only samples, and the lock only its line.
	index := run.Index()
	exact := run.Only(func(s verdict.Series, _ int) bool {
		return s.IsLine() || !index.IsMesh(s) || len(index.RunsOf(s)) < len(index.Of(s).Runs)
	})
	compared := diff.Compare(lock, exact, diff.Options{})
	limits := judgeLimits(partial(budgets), run, nil)
	page.Before, page.BeforeName, page.Diff = &lock, "msgpath.lock", &compared
	if limits.ExitCode() == verdict.ExitUnexamined {
		compared.Notes = append(compared.Notes, "all limits of the built-in budgets were skipped: they are for other paths or settings")
	} else {
		page.Gate = &limits
	}
	return page, nil
}

// partial returns the built-in budgets for a run whose flags may have left out some scenarios and
// paths, or changed some settings.
func partial(budgets []gate.Budget) []gate.Budget {
	budgets = slices.Clone(budgets)
	for i := range budgets {
		budgets[i].Partial = true
	}
	return budgets
}

// foreignNote follows a verdict of the built-in budgets on the result of another relay.
const foreignNote = "the built-in budgets describe msgpath's own relay, so only their upper bounds were applied: " +
	"write a budget for your current counts with msgpath gate init"

// allocationsNote follows a verdict of the built-in budgets on a run in which unchanged code allocates more often.
const allocationsNote = "the built-in limits on allocations/msg were not applied: they are for runs without --rate and --log-level debug"

// judgeLimits checks a run against budgets. It leaves out the built-in limits that are not meant for the run,
// and notes why.
func judgeLimits(budgets []gate.Budget, run verdict.Record, base *verdict.Record) gate.Report {
	budgets = slices.Clone(budgets)
	var notes []string
	if slices.ContainsFunc(budgets, isBuiltIn) && isForeign(run) {
		// The lower bounds guard msgpath's reproduction of another relay. That relay itself may do less.
		removeBuiltIn(budgets, func(l gate.Limit) bool { return l.Min != nil })
		notes = append(notes, foreignNote)
	}
	logLevel := cmp.Or(run.Settings["log"], run.Environment["log level"]) // earlier releases have only the latter
	if run.Settings["rate"] != "" || logLevel == "debug" {
		// The further allocations are small, so the limits on bytes still apply.
		if removeBuiltIn(budgets, func(l gate.Limit) bool { return slices.Contains(l.Metric, verdict.Allocations) }) {
			notes = append(notes, allocationsNote)
		}
	}
	limits := gate.Judge(budgets, run, base)
	limits.Notes = append(limits.Notes, notes...)
	return limits
}

// removeBuiltIn removes the matching limits from the built-in budgets, and reports whether there were any.
func removeBuiltIn(budgets []gate.Budget, matches func(gate.Limit) bool) (found bool) {
	for i, b := range budgets {
		if isBuiltIn(b) && slices.ContainsFunc(b.Limits, matches) {
			budgets[i].Limits = slices.DeleteFunc(slices.Clone(b.Limits), matches)
			found = true
		}
	}
	return found
}

func isBuiltIn(b gate.Budget) bool {
	_, err := msgpath.Budget(b.File)
	return err == nil
}

// isForeign reports whether the built-in budgets reach a record only because its rows stand for the baseline path.
func isForeign(run verdict.Record) bool {
	checked := evidence.Check(run)
	index := checked.Index()
	for _, s := range checked.Series() {
		if !evidence.StandsForBaseline(index, s) {
			return false
		}
	}
	return len(run.Runs) > 0
}

// readLock returns msgpath.lock, whole or the part about the scenarios and paths of a run.
func readLock(run verdict.Record, whole bool) (verdict.Record, error) {
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil || whole {
		return lock, err
	}
	ran := run.Series()
	return lock.Only(func(s verdict.Series, _ int) bool { return slices.Contains(ran, s) }), nil
}

// readBudgets reads budgets: files, or by their names those that the program carries, which
// are the default. The error says everything that is wrong with any of them.
func readBudgets(names []string) ([]gate.Budget, error) {
	if names == nil {
		names = []string{"acceptance", "memory"}
	}
	var budgets []gate.Budget
	var errs []error
	for _, name := range names {
		text, err := msgpath.Budget(name)
		if err != nil {
			text, err = readText(name)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		budget, err := gate.Parse(name, text)
		budgets, errs = append(budgets, budget), append(errs, err)
	}
	return budgets, errors.Join(errs...)
}

// readText reads a file, or standard input for "-", as UTF-8.
func readText(name string) ([]byte, error) {
	data, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	if data, err = textfile.Decode(data); err != nil {
		return nil, fmt.Errorf("%s: %w", textfile.Name(name), err)
	}
	return data, nil
}
