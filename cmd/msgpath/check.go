package main

import (
	"context"
	"fmt"

	"github.com/msgpath/msgpath/cmd/internal/check"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
)

type checkCommand struct {
	Packages []string `arg:"" optional:"" name:"package" help:"Packages whose benchmarks to run. Default: ./..."`
	Base     string   `placeholder:"REV" help:"Commit, branch or tag to compare with. Default: the merge base with the default branch, or without git msgpath.lock."`
	Bench    string   `placeholder:"PATTERN" help:"Run only the benchmarks that match, as with go test -bench."`
	Update   bool     `help:"Write the measured counts into msgpath.lock and keep those of other benchmarks. This accepts an intended rise."`
	Times    bool     `help:"Also compare CPU time, on untraced builds and interleaved. It does not change the exit code."`
	Format   string   `enum:"text,markdown,csv,json,github" default:"text" help:"text, markdown, csv, json, or github for GitHub Actions annotations."`
}

// Run compares the working tree with its base.
func (c *checkCommand) Run(ctx context.Context, all *commands, out *output) error {
	settings, err := all.Trace.settings()
	if err != nil {
		return err
	}
	outcome, err := check.Run(ctx, check.Options{
		Packages: c.Packages, Base: c.Base, Bench: c.Bench, Update: c.Update, Times: c.Times, Settings: settings, Log: out.stderr,
	})
	if err != nil {
		return err
	}
	if outcome.Lock != nil {
		if err := replaceFile(outcome.LockFile, outcome.Lock); err != nil {
			return err
		}
		fmt.Fprintf(out.stderr, "msgpath: wrote %s\n", outcome.LockFile)
	} else if c.Update {
		fmt.Fprintf(out.stderr, "msgpath: %s is left as it was\n", outcome.LockFile)
	}
	if outcome.Result != nil {
		err = out.printDiff(*outcome.Result, c.Format)
	}
	fmt.Fprint(out.stderr, outcome.Advice)
	return err
}
