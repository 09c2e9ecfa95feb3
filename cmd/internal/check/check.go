package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// Options say what to check.
type Options struct {
	Packages []string // as the go command takes them; nil: ./...
	Base     string   // a commit; "": the merge base with the default branch
	Bench    string   // as go test takes it; "": all benchmarks
	Update   bool     // record the measured counts in the lock
	Times    bool     // also compare CPU time
	Settings trace.Settings
	Log      io.Writer // for progress, and the output of what fails
}

// Outcome is what a check found.
type Outcome struct {
	Result   *diff.Result // nil if an update had nothing to compare with
	Advice   string       // lines to show after the result
	LockFile string
	Lock     []byte // with Update, the text to write to LockFile; nil if a run is invalid
}

const exampleBenchmark = `A benchmark sends one message through your code in each iteration. In a _test.go file:

func BenchmarkHandle(b *testing.B) {
	for message := exampleMessage(); b.Loop(); {
		handle(message)
	}
}
`

// check is the state of one call of Run.
type check struct {
	Options
	bench    pattern
	env      goEnvironment // of the working tree
	scratch  string
	checkout string // temporary directory of the base, once it exists
	head     *tree
	lock     lock // of the working tree
	outcome  Outcome
	notes    []string
}

// Run checks the module or workspace around the working directory. A benchmark that fails is an
// invalid run of the result, and no error.
func Run(ctx context.Context, o Options) (Outcome, error) {
	scratch, err := os.MkdirTemp("", "msgpath-check-")
	if err != nil {
		return Outcome{}, err
	}
	defer os.RemoveAll(scratch)
	c := &check{Options: o}
	defer func() { _ = os.RemoveAll(c.checkout) }()
	if c.scratch, err = realPath(scratch); err == nil {
		err = c.run(ctx)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return Outcome{}, err
	}
	if r := c.outcome.Result; r != nil {
		r.Notes = append(r.Notes, slices.Compact(c.notes)...)
	}
	return c.outcome, nil
}

func (c *check) run(ctx context.Context) error {
	if err := c.openWorkingTree(ctx); err != nil {
		return err
	}
	base, err := c.openBase(ctx)
	why, lacking := errors.AsType[noBase](err)
	switch {
	case lacking && (c.Base != "" || c.Times):
		return fmt.Errorf("--base and --times need a commit to compare with, and %w", why)
	case lacking:
		return c.againstLock(ctx, why)
	case err != nil:
		return err
	}
	return c.againstBase(ctx, base)
}

// openWorkingTree finds the benchmarks and the lock of the working tree.
func (c *check) openWorkingTree(ctx context.Context) (err error) {
	if c.bench, err = parsePattern(c.Bench); err != nil {
		return err
	}
	dir, err := realPath(".")
	if err != nil {
		return err
	}
	if c.env, err = readGoEnvironment(ctx, dir); err != nil {
		return err
	}
	if c.head, err = newTree("the working tree", dir, filepath.Join(c.scratch, "head"), c.Options); err != nil {
		return err
	}
	c.head.env = []string{"GOFLAGS=" + c.env["GOFLAGS"]}
	if work := c.env["GOWORK"]; work != "" {
		if work, err = (&relocation{goEnv: c.env}).goWork(work, c.head.scratch); err != nil {
			return err
		}
		c.head.env = append(c.head.env, "GOWORK="+work)
	}

	c.outcome.LockFile, _ = relative(dir, filepath.Join(c.root(), lockFile))
	if c.lock, err = readLock(c.outcome.LockFile); err != nil {
		return err
	}
	if !c.lock.isOfTraces() {
		if c.lock = (lock{}); c.Update {
			return fmt.Errorf("--update: %s does not come from traces of format 2, whose rows cannot be added to it: move it away", c.outcome.LockFile)
		}
	}

	if c.Packages = slices.Clone(c.Packages); len(c.Packages) == 0 {
		c.Packages = []string{everything}
	}
	for i, p := range c.Packages {
		if filepath.IsAbs(p) { // it would name the working tree in the base too
			target, wildcard := strings.CutSuffix(filepath.ToSlash(p), "/...")
			if resolved, err := realPath(target); err == nil {
				target = resolved
			}
			rest, _ := relative(dir, target)
			if wildcard {
				rest += "/..."
			}
			c.Packages[i] = "./" + filepath.ToSlash(rest)
		}
	}
	missing, err := c.head.list(ctx, c.Packages, c.bench)
	return cmp.Or(err, missing)
}

// root returns the directory of the module, or else of the workspace.
func (c *check) root() string { return filepath.Dir(cmp.Or(c.env["GOMOD"], c.env["GOWORK"])) }

// againstBase traces both sides and compares them.
func (c *check) againstBase(ctx context.Context, base *base) error {
	if len(c.head.benchmarks)+len(base.benchmarks) == 0 {
		c.noBenchmark()
		return nil
	}
	was, is, err := c.measure(ctx, base)
	if err != nil {
		return err
	}
	before, err := was.record()
	if err != nil {
		return err
	}
	after, err := is.record()
	if err != nil {
		return err
	}
	existing := evidence.Match(before, after)
	keepSizes(base.tree, c.head, existing, &after)
	var timed [2]verdict.Record
	if c.Times {
		all := withoutRepeats(after)
		both := only(all, func(run verdict.Run) bool {
			return !isInvalid(run) && existing.Before.Has(run.Series) && base.has(benchmarkOf(run))
		})
		if len(both.Runs) < len(all.Runs) {
			c.note("only benchmarks that the base has in the same package are timed: %d of %d", len(both.Runs), len(all.Runs))
		}
		if timed, err = c.time(ctx, [2]*tree{base.tree, c.head}, both.Runs); err != nil {
			return err
		}
	}

	// Last, because it changes the base's files.
	added := only(after, func(run verdict.Run) bool {
		return !existing.Before.Has(run.Series) && !base.has(benchmarkOf(run))
	})
	adopted, err := c.measureAdded(ctx, base, added, is)
	if err != nil {
		return err
	}
	if before, err = append(was, adopted...).record(); err != nil {
		return err
	}
	before.Runs = append(before.Runs, was.invalidRuns(after)...)
	after.Runs = append(after.Runs, is.invalidRuns(before)...)

	if err := c.update(before, after, base.commit[:12]); err != nil {
		return err
	}
	old, _ := readLock(base.copyOf(filepath.Join(c.root(), lockFile))) // if it is damaged, the change has replaced all rows
	c.judge(before, after,
		diff.Acceptance{Counts: c.lock.recordedSince(old), Reason: "this change records it in " + lockFile},
		diff.Acceptance{Counts: added, Reason: "the benchmark is new"})
	changed := changedFiles(base.tree, c.head)
	if r := c.outcome.Result; r.Exit == verdict.ExitOK && len(r.Causes)+len(r.Rises) == 0 && len(changed) > 0 && !worksIn(before, changed) && !worksIn(after, changed) {
		c.note("no benchmark did counted work in a changed file, such as %s, so perhaps none runs the change", changed[0])
	}
	if c.Times && len(timed[0].Runs)+len(timed[1].Runs) > 0 {
		times := diff.Compare(timed[0], timed[1], diff.Options{})
		times.Notes = nil // after a failure, they would list the series that were not timed
		*c.outcome.Result = diff.Join(*c.outcome.Result, times)
	}
	return nil
}

// againstLock traces the working tree and compares it with the lock.
func (c *check) againstLock(ctx context.Context, why noBase) error {
	whole := c.head.dir == c.root() && slices.Contains(c.Packages, everything)
	before := only(c.lock.Record, func(run verdict.Run) bool {
		// A lock of an earlier release names no packages.
		named := func(b benchmark) bool { return b.function == benchmarkOf(run).function }
		listed := c.head.packages[run.Package] != nil || run.Package == "" && slices.ContainsFunc(c.head.benchmarks, named)
		return isBenchmark(run) && c.bench.selects(fullName(run)) && (whole || listed)
	})
	switch {
	case len(before.Runs) > 0:
		c.logf("comparing with %s, because %s", c.outcome.LockFile, why)
	case len(c.head.benchmarks) == 0:
		c.noBenchmark()
		return nil
	case !c.Update:
		c.nothing(fmt.Sprintf("%s, and %s has none of these benchmarks: record them with msgpath check --update", why, lockFile))
		return nil
	}
	_, is, err := c.measure(ctx, nil)
	if err != nil {
		return err
	}
	after, err := is.record()
	if err != nil {
		return err
	}
	after.Runs = append(after.Runs, is.invalidRuns(before)...)
	if err := c.update(verdict.Record{}, after, ""); err != nil {
		return err
	}
	switch {
	case c.outcome.Lock == nil:
		c.judge(before, after)
	case len(before.Runs) > 0:
		c.judge(before, after, diff.Acceptance{Counts: after, Reason: "it is now recorded in " + lockFile})
	}
	return nil
}

// measure traces each benchmark on the sides that have it. base may be nil.
func (c *check) measure(ctx context.Context, base *base) (was, is side, err error) {
	all := slices.Clone(c.head.benchmarks)
	if base != nil {
		all = append(all, slices.DeleteFunc(slices.Clone(base.benchmarks), c.head.has)...)
	}
	for i, b := range all {
		c.logf("%d of %d: %s", i+1, len(all), b)
		var before, after measurement
		if base != nil && base.has(b) {
			if before, err = base.measure(ctx, b, c.bench, 0); err != nil {
				return nil, nil, err
			}
			c.logFailure(base.tree, b, before.failure)
		}
		if !c.head.has(b) {
			was = append(was, before)
			continue
		}
		if before.trace == nil { // it has chosen nothing
			before.iterations = 0
		}
		if after, err = c.head.measure(ctx, b, c.bench, before.iterations); err != nil {
			return nil, nil, err
		}
		c.logFailure(c.head, b, after.failure)
		if err := c.repeatIfDifferent(ctx, base, &before, &after); err != nil {
			return nil, nil, err
		}
		if is = append(is, after); base != nil && base.has(b) {
			was = append(was, before)
		}
		if after.trace == nil && after.failure == nil && c.bench.selects(b.function) {
			c.note("%s was skipped", b)
		}
	}
	if base != nil && base.reused > 0 {
		c.logf("reused %d of the base's %d traces", base.reused, len(was))
	}
	return was, is, nil
}

// measureAdded runs the new benchmarks on the base's code, because a change often comes with the
// benchmark that shows its effect. It leaves out those that do not build or pass there.
func (c *check) measureAdded(ctx context.Context, base *base, added verdict.Record, is side) (adopted side, err error) {
	var benchmarks []benchmark
	for _, run := range added.Runs {
		if !isInvalid(run) {
			benchmarks = append(benchmarks, benchmarkOf(run))
		}
	}
	if benchmarks, err = base.adopt(c.head, slices.Compact(benchmarks)); err != nil {
		return nil, err
	}
	base.log = io.Discard // the compiler's errors are expected
	for _, after := range is {
		if !slices.Contains(benchmarks, after.benchmark) {
			continue
		}
		c.logf("trying the new %s on the base", after.benchmark)
		m, err := base.measure(ctx, after.benchmark, c.bench, after.iterations)
		if err != nil {
			return nil, err
		}
		if isValid(m.trace) {
			adopted = append(adopted, m)
			c.note("%s is new, and was also run on the base's code", after.benchmark)
		}
	}
	return adopted, nil
}

// update records the runs of the working tree in the lock, if that is wanted and all are valid.
func (c *check) update(before, after verdict.Record, base string) (err error) {
	if !c.Update || len(after.Runs) == 0 || evidence.Require(after) != nil {
		return nil
	}
	rose := make(map[verdict.Series]bool)
	for _, cause := range diff.Review(before, after, c.diffOptions()).Causes {
		for _, place := range cause.Places {
			rose[place.Series] = rose[place.Series] || !cause.Better
		}
	}
	if c.outcome.Lock, err = c.lock.updated(withoutRepeats(after), rose, base); err == nil {
		c.lock, err = parseLock(c.outcome.Lock)
	}
	if err != nil {
		return fmt.Errorf("--update: %s: %w", c.outcome.LockFile, err)
	}
	return nil
}

func (c *check) diffOptions() diff.Options {
	return diff.Options{StrictAllocs: c.Settings.StrictAllocs()}
}

func (c *check) judge(before, after verdict.Record, accepted ...diff.Acceptance) {
	if len(before.Runs)+len(after.Runs) == 0 {
		c.noBenchmark()
		return
	}
	result := diff.Review(before, after, c.diffOptions(), accepted...)
	c.outcome.Result = &result
	switch {
	case result.Exit == verdict.ExitFailed && slices.ContainsFunc(result.Causes, func(c diff.Cause) bool { return !c.Better }):
		c.note("to accept an intended rise, run msgpath check --update and commit %s", lockFile)
	case len(before.Runs) == 0 && result.Exit == verdict.ExitUnexamined:
		c.note("every benchmark is new and cannot run on the base, so later changes are the first that can be checked")
	}
}

func (c *check) noBenchmark() {
	sentence := "no benchmark ran in " + strings.Join(c.Packages, " ")
	if c.Bench != "" {
		sentence += " that matches --bench " + c.Bench
	}
	c.nothing(sentence)
	c.outcome.Advice = exampleBenchmark
}

// nothing ends a check that has nothing to give to diff.
func (c *check) nothing(why string) {
	kind := outcome.NothingCompared
	problem := diff.Problem{Exit: kind.Outcome(), Kind: string(kind), Sentence: why}
	c.outcome.Result = new(diff.Join(diff.Result{Problems: []diff.Problem{problem}}))
}

func (c *check) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

func (c *check) logf(format string, args ...any) {
	fmt.Fprintln(c.Log, "msgpath:", escape.Text(fmt.Sprintf(format, args...)))
}

func (c *check) logFailure(t *tree, b benchmark, f *failure) {
	if f != nil {
		c.logf("%s", strings.TrimSpace(fmt.Sprintf("in %s, %s: %s\n%s", t.name, b, f.why, f.output)))
	}
}

// realPath returns an absolute path without symbolic links, which is how git names directories.
func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}
