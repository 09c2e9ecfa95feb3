package alias

import (
	"context"
	"slices"
)

// maxImporters bounds the cost of a change to a package that a whole module uses.
const maxImporters = 3

// examineImporters runs the tests of unchanged packages that import a changed one, as long as that
// one's own tests leave a gap. Many projects keep their tests in a package of their own.
func (x *Examination) examineImporters(ctx context.Context) error {
	var tried []string
	for len(tried) < maxImporters {
		pkg := x.nextImporter(tried)
		if pkg == "" {
			break
		}
		tried = append(tried, pkg)
		if err := x.examine(ctx, pkg); err != nil {
			return err
		}
	}
	return nil
}

// nextImporter returns an importer that may close a gap, or "".
func (x *Examination) nextImporter(tried []string) string {
	for _, gap := range x.gaps() {
		for _, p := range x.change.Head.Importers(gap) {
			if x.change.Package(p.ImportPath) == nil && !slices.Contains(tried, p.ImportPath) {
				return p.ImportPath
			}
		}
	}
	return ""
}

// gaps returns the packages with a removed copy whose bytes no test has used, and then those that have
// changed functions and no tests.
func (x *Examination) gaps() (gaps []string) {
	for _, c := range x.copies {
		if c.isLocated() && !c.isUsed && !c.breaksBuild {
			gaps = append(gaps, c.Function.Package.ImportPath)
		}
	}
	for _, f := range x.functions {
		if pkg := f.Package.ImportPath; slices.Contains(x.untested, pkg) && !slices.Contains(gaps, pkg) {
			gaps = append(gaps, pkg)
		}
	}
	return gaps
}
