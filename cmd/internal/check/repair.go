package check

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict/diff"
)

// measurePassing traces the sub-benchmarks that pass on the base, after their benchmark has failed there.
// Otherwise a change that repairs one of them could add any work to the others. ours is the measurement
// of the working tree. It returns failed if none passes.
func (b *base) measurePassing(ctx context.Context, failed, ours measurement) (measurement, error) {
	record, err := side{ours}.validRecord()
	if err != nil || len(record.Runs) < 2 || failed.failure.timedOut || failed.failure.why == doesNotBuild {
		return failed, err
	}
	var passing []string
	for _, run := range record.Runs {
		name := exactly(fullName(run))
		_, _, err := b.run(ctx, program{pkg: ours.pkg, traced: true}, benchmarkRun(name, ours.iterations), "MSGPATH_TRACE=off")
		if err == nil {
			passing = append(passing, name)
		}
	}
	if len(passing) == 0 {
		return failed, ctx.Err()
	}
	selected, err := parsePattern(strings.Join(passing, "|"))
	if err != nil {
		return failed, err
	}
	return b.tree.measure(ctx, ours.benchmark, selected, ours.iterations)
}

// confirmRepairs runs the benchmarks that work in the working tree and not in the base once more, in a
// copy of the working tree. If one does not work there either, the copy is the cause and the change has
// repaired nothing. Such a benchmark would never be compared, so it must not pass.
func (c *check) confirmRepairs(ctx context.Context, b *base, was, is side) (problems []diff.Problem, err error) {
	repaired := slices.DeleteFunc(slices.Clone(is), func(m measurement) bool {
		isBrokenInBase := slices.ContainsFunc(was, func(old measurement) bool { return old.benchmark == m.benchmark && old.trace == nil })
		return m.trace == nil || !isBrokenInBase && !b.isBroken
	})
	if len(repaired) == 0 {
		return nil, nil
	}
	control := &base{relocation: relocation{from: b.from, goEnv: c.env}}
	if err := c.openCopy(ctx, control, "a copy of the working tree", b.change.Copy); err != nil {
		return nil, err
	}
	control.log = io.Discard // it would repeat the errors of the base
	var names []string
	for _, m := range repaired {
		c.progress("trying %s in a copy of the working tree", m.benchmark)
		var again measurement
		if control.has(m.benchmark) {
			if again, err = control.tree.measure(ctx, m.benchmark, c.bench, probeIterations); err != nil {
				return nil, err
			}
		}
		if again.trace == nil {
			names = append(names, m.function)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	return []diff.Problem{problemOf(outcome.NothingCompared, fmt.Sprintf(
		"%s works only in your checkout, and the base is a copy without .git in another directory; "+
			"make it independent of both, or leave it out with --bench", some(names)))}, nil
}
