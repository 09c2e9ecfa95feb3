package selftest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/judge/outcome"
	"github.com/msgpath/msgpath/internal/process/command"
	"github.com/msgpath/msgpath/verdict"
)

// Options configure [Run].
type Options struct {
	Dir         string    // directory of this module's source
	Program     string    // path of the msgpath binary that was built from that source
	Comparisons int       // number of A/A comparisons, at least 1; Run adds more if they are inconclusive
	Progress    io.Writer // receives progress output; may be nil
}

// A Report lists the mutants (runs with a deliberate fault) that got a wrong verdict. It also says how often A/A
// comparisons, which compare runs of the same code, raised a false alarm.
type Report struct {
	groups []groupResult
	alarms alarms
}

// groupResult is the outcome of one group of mutants.
type groupResult struct {
	name          string
	tried         int
	wrongVerdicts []string // for each mutant with a wrong verdict, its name and what was wrong
}

type selftest struct {
	options Options
	tmp     string
	clean   verdict.Record // the baseline: two runs of each benchmark path without any fault
}

// Run tries all mutants and makes the A/A comparisons. An error means that the self-test could not be completed.
// Wrong verdicts are in the report.
func Run(ctx context.Context, o Options) (report Report, err error) {
	if !counters.Enabled {
		return report, errors.New("selftest: this build does not count: build with -tags msgpathcounters")
	}
	if o.Comparisons < 1 {
		return report, fmt.Errorf("selftest: %d comparisons: want at least 1", o.Comparisons)
	}
	s := &selftest{options: o}
	if s.tmp, err = os.MkdirTemp("", "selftest"); err != nil {
		return report, fmt.Errorf("selftest: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.tmp)) }()
	if err := s.makeCleanRuns(ctx); err != nil {
		return report, err
	}
	groups, err := s.groups()
	if err != nil {
		return report, err
	}
	steps := o.Comparisons
	for _, g := range groups {
		steps += len(g.mutants)
	}
	progress := bench.NewProgress(o.Progress, steps)
	defer progress.Done()
	for _, g := range groups {
		result, err := s.tryGroup(ctx, g, progress)
		if err != nil {
			return report, err
		}
		report.groups = append(report.groups, result)
	}
	err = s.runAAComparisons(ctx, &report.alarms, o.Comparisons, progress)
	for err == nil && report.alarms.exitCode() == verdict.ExitUnexamined {
		err = s.runAAComparisons(ctx, &report.alarms, comparisonsPerBatch, bench.NewProgress(nil, 0))
	}
	return report, err
}

// smallOptions returns the options of a short, cheap benchmark run.
func smallOptions() bench.Options {
	o := bench.DefaultOptions()
	o.Messages = 20
	o.WarmupMicro, o.WarmupMacro = 2, 2
	o.Runs = 1
	o.Cold = true
	o.Profile = bench.Profile{Sizes: []int{1000}, Mix: []int{100}}
	return o
}

// smallFlags are the flags of msgpath bench that correspond to smallOptions.
var smallFlags = []string{"--cold", "--messages=20", "--warmup=2", "--profile=1kB@100"}

// runBench runs "program bench" with args and returns the record that it writes. It ignores the exit code,
// because the benchmark's own checks are expected to fail for a mutant.
func (s *selftest) runBench(ctx context.Context, program string, args ...string) (verdict.Record, error) {
	out := filepath.Join(s.tmp, "out")
	if err := os.RemoveAll(out); err != nil { // an earlier result must not be mistaken for this run's
		return verdict.Record{}, err
	}
	_, runErr := command.Output(ctx, s.tmp, nil, append([]string{program, "bench", "--out=" + out}, args...)...)
	run, err := verdict.ReadFiles(filepath.Join(out, "bench.json"))
	if err != nil {
		return run, fmt.Errorf("the benchmark left no result: %w", errors.Join(runErr, err))
	}
	return run, nil
}

// makeCleanRuns sets s.clean.
func (s *selftest) makeCleanRuns(ctx context.Context) (err error) {
	o := smallOptions()
	o.Runs = 2
	s.clean, err = bench.Run(ctx, o)
	return err
}

// tryGroup runs each mutant of g, and compares the exit codes of the judges (the checks under test) with mutant.want.
func (s *selftest) tryGroup(ctx context.Context, g group, progress *bench.Progress) (groupResult, error) {
	r := groupResult{name: g.name}
	for _, m := range g.mutants {
		progress.Step(g.name + ": " + m.name)
		run, err := m.run(ctx)
		if err == nil {
			run, err = roundTrip(run)
		}
		if err != nil {
			return r, fmt.Errorf("selftest: %s: %w", m.name, err)
		}
		r.tried++
		var wrong []string
		for _, j := range judges {
			want, applies := m.want[j.name]
			if !applies {
				continue
			}
			exit, err := j.exitCode(run, s.clean)
			if err != nil {
				return r, fmt.Errorf("selftest: %s: %s: %w", m.name, j.name, err)
			}
			if exit != want {
				wrong = append(wrong, fmt.Sprintf("%s gives exit code %d, want %d", j.name, exit, want))
			}
		}
		if m.reason != "" && !hasReason(run, m.reason) {
			wrong = append(wrong, fmt.Sprintf("nothing failed with the reason %q", m.reason))
		}
		if len(wrong) > 0 {
			r.wrongVerdicts = append(r.wrongVerdicts, m.name+": "+strings.Join(wrong, ", "))
		}
	}
	return r, ctx.Err()
}

// hasReason reports whether text occurs in r, in the reason why a run is invalid or in the evidence of an acceptance
// criterion.
func hasReason(r verdict.Record, text string) bool {
	return slices.ContainsFunc(r.Runs, func(run verdict.Run) bool { return strings.Contains(run.Unusable, text) }) ||
		slices.ContainsFunc(r.Acceptance, func(c verdict.Criterion) bool { return strings.Contains(c.Evidence, text) })
}

// roundTrip writes a record as JSON and reads it back, as the commands do.
func roundTrip(run verdict.Record) (verdict.Record, error) {
	var text bytes.Buffer
	if err := verdict.WriteJSON(&text, run); err != nil {
		return run, err
	}
	return verdict.Read(text.Bytes())
}

// ExitCode returns 1 if a mutant got a wrong verdict or the A/A comparisons raised too many false alarms.
// Otherwise it returns 4 if no mutant was tried or the false-alarm rate is undecided, and else 0.
func (r Report) ExitCode() int {
	exit := r.alarms.exitCode()
	tried := 0
	for _, g := range r.groups {
		tried += g.tried
		if len(g.wrongVerdicts) > 0 {
			exit = outcome.Worst(exit, verdict.ExitFailed)
		}
	}
	if tried == 0 {
		exit = outcome.Worst(exit, verdict.ExitUnexamined)
	}
	return exit
}

// WriteText writes a summary of each group of mutants and of the A/A comparisons, and lists wrong verdicts.
func (r Report) WriteText(w io.Writer) error {
	var b strings.Builder
	for _, g := range r.groups {
		rightVerdict := "got the expected verdict from each check that applies"
		if g.name == harmlessGroup {
			rightVerdict = "accepted by every check"
		}
		fmt.Fprintf(&b, "%s: %d tried, %d %s\n", g.name, g.tried, g.tried-len(g.wrongVerdicts), rightVerdict)
		shown := g.wrongVerdicts[:min(10, len(g.wrongVerdicts))]
		for _, line := range shown {
			fmt.Fprintf(&b, "  MISSED %s\n", line)
		}
		if more := len(g.wrongVerdicts) - len(shown); more > 0 {
			fmt.Fprintf(&b, "  MISSED %d more\n", more)
		}
	}
	if a := r.alarms; a.compared > 0 {
		low, high := a.interval()
		fmt.Fprintf(&b, "A/A:  %d compared, counts called worse in %d, times in %d (95 %% interval %.1f to %.1f %%)\n",
			a.compared, a.countAlarms, a.timeAlarms, 100*low, 100*high)
		if a.exitCode() != verdict.ExitOK {
			fmt.Fprintf(&b, "  MISSED: no count may differ, and the interval must start at or below %g %% and end at or below %g %%\n",
				100*nominalAlarmRate, 100*maxAlarmRate)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
