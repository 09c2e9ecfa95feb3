package provezero

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"

	"github.com/msgpath/msgpath/internal/base/lists"
)

// refuseCountingWithCgo returns an error if cgo is enabled and the examined program uses package counters in a file
// that is built only with cgo. The proof compares machine code built without cgo, so it would never check that file.
func (p *proof) refuseCountingWithCgo(ctx context.Context) error {
	enabled, err := p.tool.run(ctx, build{}, "go", "env", "CGO_ENABLED")
	if err != nil || enabled != "1" {
		return err
	}
	for _, arch := range p.Arches {
		withCgo, err := p.sourceFiles(ctx, build{arch: arch, cgo: true}, p.roots()...)
		if err != nil {
			return err
		}
		withoutCgo, err := p.sourceFiles(ctx, build{arch: arch}, p.roots()...)
		if err != nil {
			return err
		}
		for _, path := range lists.Except(withCgo, withoutCgo) {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return fmt.Errorf("provezero: read source: %w", err)
			}
			if usesCounters(file, p.countersPath) {
				return fmt.Errorf("provezero: %w: %s uses counters and is built only with cgo, but code is compared without cgo; "+
					"move that use, or the import of its package, to a file that needs no cgo, or set CGO_ENABLED=0 if production is built that way", ErrNothing, path)
			}
		}
	}
	return nil
}

// usesCounters reports whether file uses anything from package counters other than Set and New. Those two are exempt
// because strip does not remove them either. A dot import of the package is always treated as a use.
func usesCounters(file *ast.File, countersPath string) bool {
	importNames := make(map[string]bool)
	for _, spec := range file.Imports {
		switch {
		case spec.Path.Value != strconv.Quote(countersPath):
		case spec.Name == nil:
			importNames["counters"] = true
		default:
			importNames[spec.Name.Name] = true
		}
	}
	for node := range ast.Preorder(file) {
		if x, ok := node.(*ast.SelectorExpr); ok && x.Sel.Name != "Set" && x.Sel.Name != "New" {
			if pkg, ok := x.X.(*ast.Ident); ok && importNames[pkg.Name] {
				return true
			}
		}
	}
	return importNames["."]
}
