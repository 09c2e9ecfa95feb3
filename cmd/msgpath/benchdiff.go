package main

import (
	"context"
	"strconv"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/internal/tool/commits"
	"github.com/msgpath/msgpath/verdict"
)

type benchDiffCommand struct {
	Before      string `arg:"" help:"Commit, branch or tag to compare with."`
	After       string `arg:"" default:"HEAD" help:"Commit, branch or tag that is compared; uncommitted changes are not measured."`
	Rounds      int    `default:"8" help:"Rounds of each commit, by turns. With fewer than 7, no time can be judged."`
	Messages    int    `default:"1000" help:"Measured messages a run."`
	StrictTimes bool   `help:"Exit with 1 also if a scenario and path became slower."`
	Format      string `enum:"text,markdown,csv,json" default:"text" help:"text, markdown, csv or json."`
	Out         string `default:"out/diff" help:"Folder for the results of all runs."`
}

// Run builds two commits, runs them by turns, and prints what differs. Of the five runs that
// a round has of each scenario and path, the times of the fastest are compared.
func (b *benchDiffCommand) Run(ctx context.Context, out *output) error {
	o := commits.Options{
		Before: b.Before, After: b.After, Rounds: b.Rounds, Out: b.Out,
		Package: "./cmd/msgpath", Flags: []string{"-buildvcs=auto", "-tags=msgpathcounters"}, Expect: "bench.json",
		Args: func(folder string) []string {
			return []string{"bench", "all", "--runs=5", "--messages=" + strconv.Itoa(b.Messages), "--out=" + folder}
		},
	}
	if err := o.Validate(); err != nil {
		return err
	}
	progress := bench.NewProgress(out.stderr, o.Steps())
	o.Step = progress.Step
	before, after, err := commits.Run(ctx, o)
	progress.Done()
	if err != nil {
		return err
	}
	var sides [2]verdict.Record
	for i, side := range []commits.Side{before, after} {
		for _, file := range side.Files {
			round, err := verdict.ReadFiles(file)
			if err != nil {
				return err
			}
			sides[i].Append(round.KeepFastest())
		}
	}
	return out.compare(sides[0], sides[1], b.StrictTimes, b.Format)
}
