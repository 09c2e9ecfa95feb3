package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// A coverage finds out which changed functions of the working tree a benchmark or a test enters.
//
// It has test binaries and runs of its own. Counters of coverage change what the compiler inlines,
// and with that what a function allocates, so no count may come from a binary that has them.
type coverage struct {
	tree      *tree
	packages  []string            // that have changed functions
	importers map[string][]string // for each of them, the packages whose tests import it, itself first
}

func newCoverage(ctx context.Context, t *tree, changed []function) (*coverage, error) {
	c := &coverage{tree: t, importers: make(map[string][]string)}
	for _, f := range changed {
		if path := f.pkg.ImportPath; c.importers[path] == nil {
			c.packages = append(c.packages, path)
			c.importers[path] = []string{path}
		}
	}
	// With -buildvcs, the go command runs git status, which rewrites the user's index.
	list := []string{"go", "list", "-e", "-test", "-buildvcs=false", `-f={{.ImportPath}}{{range .Deps}},{{.}}{{end}}`, "--"}
	listing, err := command.Text(ctx, t.dir, t.env, append(list, t.patterns...)...)
	for line := range strings.SplitSeq(listing, "\n") {
		names := strings.Split(line, ",")
		importer, isTest := strings.CutSuffix(names[0], ".test")
		if !isTest || t.packages[importer] == nil {
			continue
		}
		for _, name := range names[1:] {
			path, _, _ := strings.Cut(name, " ") // "x [y.test]" is x compiled for the test of y
			if all := c.importers[path]; all != nil && !slices.Contains(all, importer) {
				c.importers[path] = append(all, importer)
			}
		}
	}
	return c, err
}

// reaching returns the packages whose tests can enter some of the functions, the functions' own first.
func (c *coverage) reaching(functions []function) (packages []string) {
	add := func(path string) {
		if !slices.Contains(packages, path) {
			packages = append(packages, path)
		}
	}
	for _, f := range functions {
		add(f.pkg.ImportPath)
	}
	for _, own := range slices.Clone(packages) {
		for _, importer := range c.importers[own] {
			add(importer)
		}
	}
	return packages
}

// programOf returns the test binary that has coverage of the changed packages. It is traced too, and
// runs with tracing off, so that all other packages are in the build cache already.
func (c *coverage) programOf(pkg string) program {
	return program{pkg: pkg, traced: true, covered: strings.Join(c.packages, ",")}
}

// coveredBlock matches a line of a profile whose block has run: FILE:LINE.COLUMN,LINE.COLUMN STATEMENTS COUNT.
var coveredBlock = regexp.MustCompile(`(?m)^(.+):(\d+)\.\d+,\d+\.\d+ \d+ [1-9]\d*$`)

// entered runs a workload in a package, and returns the functions that it enters.
func (c *coverage) entered(ctx context.Context, pkg string, w workload, functions []function) (entered []function, err error) {
	file := filepath.Join(c.tree.scratch, "coverage.out")
	defer os.Remove(file)
	w.flags = append(slices.Clip(w.flags), "-test.coverprofile="+file)
	if _, _, err := c.tree.run(ctx, c.programOf(pkg), w, "MSGPATH_TRACE=off"); err != nil {
		return nil, err
	}
	profile, err := os.ReadFile(file)
	if err != nil {
		return nil, &failure{why: "it wrote no profile of coverage"}
	}
	blocks := coveredBlock.FindAllStringSubmatch(string(profile), -1)
	for _, f := range functions {
		isInside := func(block []string) bool {
			line, _ := strconv.Atoi(block[2]) // digits
			return f.contains(block[1], line)
		}
		if slices.ContainsFunc(blocks, isInside) {
			entered = append(entered, f)
		}
	}
	return entered, nil
}

// reportCoverage names the changed functions that no measured benchmark enters, and then tries the
// unit tests on them.
func (c *check) reportCoverage(ctx context.Context, base *base, measured side) error {
	changed := changedFunctions(c.head, base.tree)
	if len(changed) == 0 {
		return nil
	}
	cover, err := newCoverage(ctx, c.head, changed)
	if err != nil {
		return err
	}
	missed, err := c.missedBy(ctx, measured, cover, changed)
	if err != nil || len(missed) == 0 {
		return err
	}
	if len(changed) == 1 {
		c.caveat("no benchmark ran the changed function")
	} else {
		c.caveat("%d of %d changed functions ran in no benchmark", len(missed), len(changed))
	}
	var names []string
	for _, f := range missed {
		names = append(names, f.String())
	}
	c.note("not run by any benchmark: %s", some(names))
	if !c.Settings.RunsTests() {
		return nil
	}
	return c.adviseFromTests(ctx, base, cover, changed, missed)
}

// missedBy runs benchmarks again until they have entered all functions, and returns those that none enters.
func (c *check) missedBy(ctx context.Context, measured side, cover *coverage, functions []function) (missed []function, err error) {
	missed = slices.Clone(functions)
	for _, pkg := range cover.reaching(functions) {
		for _, m := range measured {
			if m.pkg != pkg || m.trace == nil || !slices.Contains(cover.reaching(missed), pkg) {
				continue
			}
			c.progress("looking for changed functions in %s", m.benchmark)
			entered, err := cover.entered(ctx, pkg, benchmarkRun(c.bench.within(m.function), m.iterations), missed)
			if failed, ok := errors.AsType[*failure](err); ok {
				c.noteAbout(fmt.Sprintf("with coverage, %s, so its functions count as not run", failed.why), m.function)
			} else if err != nil {
				return nil, err
			}
			missed = slices.DeleteFunc(missed, func(f function) bool { return slices.Contains(entered, f) })
		}
	}
	return missed, nil
}
