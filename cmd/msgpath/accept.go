package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/acceptance"
	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/report"
)

type acceptFlags struct {
	Accept bool `help:"With all, in a checkout of msgpath: also check the acceptance criteria and end with their verdict. Exit code 1 if one fails, 4 if one could not be checked."`
}

// validateAccept refuses --accept for a session that leaves out what the criteria are about.
func (b *pathCommand) validateAccept() error {
	if b.Accept && (b.What != "all" || len(b.Path) > 0 || b.LightPeers > 0 || b.Counts || b.CSV == "seed" || b.Network != nil) {
		return errors.New("--accept needs every scenario and path: use bench all without --path, --light-peers, --network, --counts and --csv=seed")
	}
	return nil
}

// accept adds the outcomes of the acceptance criteria to a finished run, if they were asked for.
func (a acceptFlags) accept(ctx context.Context, run *verdict.Record, progress io.Writer) (err error) {
	if a.Accept {
		fmt.Fprintln(progress, "checking the acceptance criteria: running tests, building the production binary and looking for uncounted work")
		run.Acceptance, err = acceptance.Check(ctx, ".", *run)
	}
	return err
}

// writeAcceptance writes the criteria and their verdict, if they were checked. The comparison with the lock has
// scrolled off the screen by then, so the last line repeats what has changed, and says what to do next.
func writeAcceptance(w io.Writer, page report.Page) error {
	var text strings.Builder
	if err := report.WriteAcceptance(&text, page); err != nil || text.Len() == 0 {
		return err
	}
	line := append([]string{strings.TrimSuffix(text.String(), "\n")}, lockNews(page)...)
	_, err := fmt.Fprintln(w, strings.Join(line, ". "))
	return err
}

// lockNews returns the main difference of a run from the lock, and the step that records it. After any failure
// but a vanished site it claims no saving, because the lower count may come from a deleted counter.
func lockNews(page report.Page) []string {
	if page.Diff == nil || page.ExitCode() == verdict.ExitUnusable {
		return nil
	}
	first := page.Diff.Headline()[0]
	statement := first.Verdict + ": " + escape.Line(first.Sentence)
	if first.Cause != nil && !first.Cause.Better {
		return []string{statement, "If that is intended, " + howToAccept}
	}
	hasFailed := func(c verdict.Criterion) bool { return c.Outcome == verdict.CriterionFail }
	switch {
	case slices.ContainsFunc(page.Run.Acceptance, hasFailed): // its evidence has the next step
		return nil
	case page.Gate != nil && page.Gate.ExitCode() == verdict.ExitFailed:
		limit := page.Gate.Entries()[0]
		return []string{"A limit failed: " + escape.Line(limit.Title), "If that is intended, change it in bench/budgets"}
	case first.Problem != nil && outcome.Problem(first.Problem.Kind) == outcome.MissingSite:
		return []string{statement, "If it was renamed or removed, run make lock"}
	case page.Diff.Exit != verdict.ExitOK:
		return nil
	case first.Cause != nil:
		return []string{statement, "To record the saving, run make lock"}
	case hasMoved(page):
		return []string{"Work has moved between call sites", "To record that, run make lock"}
	}
	return nil
}

// hasMoved reports whether a run without a rise or a fall still differs from the lock.
func hasMoved(page report.Page) bool {
	return diff.Compare(*page.Before, page.Run, diff.Options{EveryChange: true}).Exit == verdict.ExitFailed
}
