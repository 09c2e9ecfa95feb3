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
	"time"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/trace/alias"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// Options say what to check.
type Options struct {
	Name     string   // "msgpath check" or "msgpath-check", for the commands that notes suggest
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
	bench   pattern
	env     goEnvironment // of the working tree
	scratch string
	copies  []string // temporary directories of the base, and of any other copy
	head    *tree
	lock    lock // of the working tree
	outcome Outcome

	remarks
	lastProgress time.Time
}

// Run checks the module or workspace around the working directory. A benchmark that fails is an
// invalid run of the result, and no error.
func Run(ctx context.Context, o Options) (Outcome, error) {
	c := &check{Options: o}
	defer func() {
		for _, dir := range append(c.copies, c.scratch) {
			_ = os.RemoveAll(dir)
		}
	}()
	if err := cmp.Or(c.run(ctx), ctx.Err()); err != nil {
		return Outcome{}, cmp.Or(ctx.Err(), err)
	}
	if c.outcome.Result != nil {
		c.addTo(c.outcome.Result)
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
		defer c.skipAliasing(why.Error())
		return c.againstLock(ctx, why)
	case err != nil:
		return err
	}
	change, err := alias.Compare(base.forAliasing(), c.head.forAliasing()) // before the base gets new test files
	if err != nil {
		return err
	}
	if err := c.againstBase(ctx, base); err != nil {
		return err
	}
	return c.checkAliasing(ctx, change)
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
	forgetHookEnvironment(dir)
	if c.env, err = readGoEnvironment(ctx, dir); err != nil {
		return err
	}
	temporary, err := realPath(cmp.Or(c.env["GOTMPDIR"], os.TempDir())) // where go test would run its binaries
	if err != nil {
		return err
	}
	if c.scratch, err = os.MkdirTemp(temporary, "msgpath-check-"); err != nil {
		return err
	}
	if c.head, err = c.newTree("the working tree", dir, "head"); err != nil {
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

// measure traces each benchmark on the sides that have it. base may be nil.
func (c *check) measure(ctx context.Context, base *base) (was, is side, err error) {
	all := slices.Clone(c.head.benchmarks)
	if base != nil {
		all = append(all, slices.DeleteFunc(slices.Clone(base.benchmarks), c.head.has)...)
	}
	for i, b := range all {
		c.progress("%d of %d: %s", i+1, len(all), b)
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
		if before.failure != nil {
			if before, err = base.measurePassing(ctx, before, after); err != nil {
				return nil, nil, err
			}
		}
		if err := c.repeatIfDifferent(ctx, base, &before, &after); err != nil {
			return nil, nil, err
		}
		if is = append(is, after); base != nil && base.has(b) {
			was = append(was, before)
		}
		if after.trace == nil && after.failure == nil && c.bench.selects(b.function) {
			c.noteAbout("skipped", b.function)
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
		c.progress("trying the new %s on the base", after.benchmark)
		m, err := base.measure(ctx, after.benchmark, c.bench, after.iterations)
		if err != nil {
			return nil, err
		}
		if isValid(m.trace) {
			adopted = append(adopted, m)
			c.noteAbout("new, and also run on the base's code", after.function)
		}
	}
	return adopted, nil
}

// realPath returns an absolute path without symbolic links, which is how git names directories.
func realPath(name string) (string, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(name)
}
