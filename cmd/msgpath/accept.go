package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/acceptance"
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

// adviseRecording says how to record a saving. After a failure it says nothing, because the lower
// count may come from a deleted counter.
func (a acceptFlags) adviseRecording(page report.Page) {
	exit := page.ExitCode()
	hasFailed := exit == verdict.ExitFailed || exit == verdict.ExitUnusable
	if !a.Accept || hasFailed || page.Diff == nil {
		return
	}
	if slices.ContainsFunc(page.Diff.Causes, func(c diff.Cause) bool { return c.Better }) {
		page.Diff.Notes = append(page.Diff.Notes, "to record the saving, "+howToRecord)
	}
}
