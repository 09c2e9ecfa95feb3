package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/benchdiff"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

type benchDiffCommand struct {
	Before      string   `arg:"" help:"Commit, branch or tag to compare with."`
	After       string   `arg:"" default:"HEAD" help:"Commit, branch or tag to measure; uncommitted changes are not measured."`
	Scenario    string   `enum:"micro,macro,all,mesh" default:"all" help:"micro, macro, all for both, or mesh if both commits have it."`
	Path        []string `help:"Paths, comma separated. Default: all."`
	Rounds      *int     `placeholder:"N" help:"Pairs of runs for each scenario and path; more detect smaller changes. Default: ${diff_rounds}."`
	Messages    int      `default:"${diff_messages}" help:"Measured messages per run."`
	AllCPUs     bool     `name:"all-cpus" help:"Time macro on all CPUs instead of one. Noisier, but includes lock contention."`
	StrictTimes bool     `help:"Exit with 1 also if a scenario and path became slower."`
	Format      string   `enum:"text,markdown,csv,json,github" default:"text" help:"text, markdown, csv, json, or github for annotations in GitHub Actions."`
	Out         string   `default:"out/diff" help:"Directory for before/bench.json and after/bench.json."`
}

func benchDiffVars() kong.Vars {
	return kong.Vars{
		"diff_messages": strconv.Itoa(benchdiff.DefaultMessages),
		"diff_rounds":   fmt.Sprintf("%d in micro, %d in macro", benchdiff.DefaultRoundsMicro, benchdiff.DefaultRoundsMacro),
	}
}

// Run builds two commits, measures them, and prints what differs.
func (b *benchDiffCommand) Run(ctx context.Context, out *output) error {
	o := benchdiff.Options{Scenario: b.Scenario, Paths: b.Path, Messages: b.Messages, AllCPUs: b.AllCPUs, Out: b.Out, Log: out.stderr}
	if b.Rounds != nil {
		if o.Rounds = *b.Rounds; o.Rounds < 1 {
			return fmt.Errorf("--rounds must be at least 1, got %d", o.Rounds)
		}
	}
	if o.Messages < 1 {
		return fmt.Errorf("--messages must be at least 1, got %d", o.Messages)
	}
	results, memory, err := benchdiff.Run(ctx, [2]string{b.Before, b.After}, o)
	if err != nil {
		return err
	}
	compared := diff.Compare(results[0], results[1], diff.Options{StrictTimes: b.StrictTimes})
	if len(memory.Runs) > 0 {
		if err := applyMemoryBudget(&compared, memory); err != nil {
			return err
		}
	}
	return out.printDiff(compared, b.Format)
}

// applyMemoryBudget adds the verdict of the built-in memory budget to a comparison. It is what
// fails a copy that no counter covers.
func applyMemoryBudget(compared *diff.Result, run verdict.Record) error {
	budgets, err := readBudgets([]string{"memory"})
	if err != nil {
		return err
	}
	limits := gate.Judge(budgets, run, nil)
	skipUnselected(&limits)
	exit := limits.ExitCode()
	if exit == verdict.ExitUnexamined {
		compared.Notes = append(compared.Notes, "the built-in memory budget was not applied: "+limits.Results[0].Cause)
		return nil
	}
	if exit == verdict.ExitOK {
		compared.Notes = append(compared.Notes, "the built-in memory budget holds")
	}
	for _, e := range limits.Entries() {
		if e.Status != gate.Skipped {
			sentence := e.Title
			if e.Status == gate.Failed {
				sentence = strings.Join(e.Lines, "; ")
			}
			compared.Problems = append(compared.Problems, diff.Problem{Exit: exit, Sentence: "built-in memory budget: " + sentence})
		}
	}
	compared.Exit, compared.Verdict = max(compared.Exit, exit), compared.Headline()[0].Verdict
	return nil
}
