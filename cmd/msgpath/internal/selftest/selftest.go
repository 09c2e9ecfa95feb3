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
	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// Options say how much is tried.
type Options struct {
	Dir         string    // directory of this module's source
	Program     string    // msgpath, as built from that source
	Comparisons int       // A/A comparisons, at least 1; more follow while the false-alarm rate is undecided
	Progress    io.Writer // nil: not shown
}

// A Report says which mutants no judge noticed, and how often like was called worse than like.
type Report struct {
	groups []result
	alarms alarms
}

// result is what came of the mutants of one kind.
type result struct {
	name     string
	tried    int
	survived []string // with the judges that were wrong
}

type selftest struct {
	options Options
	tmp     string
	clean   verdict.Record // two unharmed runs of each path
}

// Run tries everything. The error is for what keeps it from being tried.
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
	if err := s.begin(ctx); err != nil {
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
		tried, err := s.try(ctx, g, progress)
		if err != nil {
			return report, err
		}
		report.groups = append(report.groups, tried)
	}
	err = s.compareLike(ctx, &report.alarms, o.Comparisons, progress)
	for err == nil && report.alarms.exitCode() == verdict.ExitUnexamined {
		err = s.compareLike(ctx, &report.alarms, batch, bench.NewProgress(nil, 0))
	}
	return report, err
}

// small returns the options of runs that cost little.
func small() bench.Options {
	o := bench.DefaultOptions()
	o.Messages, o.WarmupMicro, o.WarmupMacro, o.Runs, o.Cold = 20, 2, 2, 1, true
	o.Profile = bench.Profile{Sizes: []int{1000}, Mix: []int{100}}
	return o
}

// smallFlags are the flags of msgpath bench that come to small.
var smallFlags = []string{"--cold", "--messages=20", "--warmup=2", "--profile=1kB@100"}

// bench runs the command bench of a program and returns its result. The exit code says
// nothing: a mutant's own verdict fails, as it should.
func (s *selftest) bench(ctx context.Context, program string, args ...string) (verdict.Record, error) {
	out := filepath.Join(s.tmp, "out")
	if err := os.RemoveAll(out); err != nil { // an earlier result would pass for this one's
		return verdict.Record{}, err
	}
	_, ran := command.Output(ctx, s.tmp, nil, append([]string{program, "bench", "--out=" + out}, args...)...)
	run, err := verdict.ReadFiles(filepath.Join(out, "bench.json"))
	if err != nil {
		return run, fmt.Errorf("the benchmark left no result: %w", errors.Join(ran, err))
	}
	return run, nil
}

// begin makes the unharmed runs.
func (s *selftest) begin(ctx context.Context) (err error) {
	o := small()
	o.Runs = 2
	s.clean, err = bench.Run(ctx, o)
	return err
}

// try asks every judge that has an opinion about each mutant.
func (s *selftest) try(ctx context.Context, g group, progress *bench.Progress) (result, error) {
	r := result{name: g.name}
	for _, m := range g.mutants {
		progress.Step(g.name + ": " + m.name)
		run, err := m.run(ctx)
		if err == nil {
			run, err = reread(run)
		}
		if err != nil {
			return r, fmt.Errorf("selftest: %s: %w", m.name, err)
		}
		r.tried++
		var wrong []string
		for _, j := range judges {
			want, asked := m.want[j.name]
			if !asked {
				continue
			}
			exit, err := j.exit(run, s.clean)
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
			r.survived = append(r.survived, m.name+": "+strings.Join(wrong, ", "))
		}
	}
	return r, ctx.Err()
}

// hasReason reports whether a text is part of the reason for an invalid run, or of a criterion's evidence.
func hasReason(r verdict.Record, text string) bool {
	return slices.ContainsFunc(r.Runs, func(run verdict.Run) bool { return strings.Contains(run.Unusable, text) }) ||
		slices.ContainsFunc(r.Acceptance, func(c verdict.Criterion) bool { return strings.Contains(c.Evidence, text) })
}

// reread writes a record and reads it back, as the commands do.
func reread(run verdict.Record) (verdict.Record, error) {
	var text bytes.Buffer
	if err := verdict.WriteJSON(&text, run); err != nil {
		return run, err
	}
	return verdict.Read(text.Bytes())
}

// ExitCode returns 0 if every judge noticed every mutant and like was not called worse than
// like more often than allowed, 1 if not, and 4 if nothing was tried or the false-alarm rate
// is undecided.
func (r Report) ExitCode() int {
	exit := r.alarms.exitCode()
	tried := 0
	for _, g := range r.groups {
		tried += g.tried
		if len(g.survived) > 0 {
			exit = outcome.Worst(exit, verdict.ExitFailed)
		}
	}
	if tried == 0 {
		exit = outcome.Worst(exit, verdict.ExitUnexamined)
	}
	return exit
}

// WriteText writes what every judge noticed, and what it did not.
func (r Report) WriteText(w io.Writer) error {
	var b strings.Builder
	for _, g := range r.groups {
		noticed := "got the expected verdict from each check that applies"
		if g.name == harmless {
			noticed = "accepted by every check"
		}
		fmt.Fprintf(&b, "%s: %d tried, %d %s\n", g.name, g.tried, g.tried-len(g.survived), noticed)
		shown := g.survived[:min(10, len(g.survived))]
		for _, line := range shown {
			fmt.Fprintf(&b, "  MISSED %s\n", line)
		}
		if more := len(g.survived) - len(shown); more > 0 {
			fmt.Fprintf(&b, "  MISSED %d more\n", more)
		}
	}
	if a := r.alarms; a.compared > 0 {
		low, high := a.interval()
		fmt.Fprintf(&b, "A/A:  %d compared, counts called worse in %d, times in %d (95 %% interval %.1f to %.1f %%)\n",
			a.compared, a.counts, a.times, 100*low, 100*high)
		if a.exitCode() != verdict.ExitOK {
			fmt.Fprintf(&b, "  MISSED: no count may differ, and the interval must start at or below %g %% and end at or below %g %%\n", 100*nominalAlarms, 100*maxAlarms)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
