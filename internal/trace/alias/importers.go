package alias

import (
	"context"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strconv"
)

// mostImporters bounds the cost of a change to a package that a whole module uses.
const mostImporters = 3

// examineImporters runs the tests of unchanged packages that import a changed one, as long as that
// one's own tests leave a gap. Many projects keep their tests in a package of their own.
func (x *examination) examineImporters(ctx context.Context) error {
	tried := 0
	for _, pkg := range slices.Sorted(maps.Keys(x.head.Packages)) {
		if len(x.gaps()) == 0 || tried == mostImporters {
			break
		}
		if slices.Contains(x.packages, pkg) {
			continue
		}
		files, err := readGoFiles(x.head.Packages[pkg], func(string) bool { return true })
		if err != nil {
			return err
		}
		hasTests := slices.ContainsFunc(slices.Collect(maps.Keys(files)), isTestFile)
		if !hasTests || !importsAny(files, x.gaps()) {
			continue
		}
		tried++
		if err := x.examine(ctx, pkg); err != nil {
			return err
		}
	}
	return nil
}

// gaps returns the changed packages that have no tests, or a removed copy that no test has reached.
func (x *examination) gaps() []string {
	gaps := slices.Clone(x.untested)
	for line, pkg := range x.restored {
		if !x.watched[line] {
			gaps = append(gaps, pkg)
		}
	}
	return gaps
}

func importsAny(files map[string][]byte, packages []string) bool {
	for _, text := range files {
		file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ImportsOnly)
		if err != nil {
			continue
		}
		for _, spec := range file.Imports {
			if path, _ := strconv.Unquote(spec.Path.Value); slices.Contains(packages, path) {
				return true
			}
		}
	}
	return false
}
