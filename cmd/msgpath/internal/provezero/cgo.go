package provezero

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"

	"github.com/msgpath/msgpath/internal/lists"
)

// refuseCountingWithCgo fails if production counts in a file that is built only with cgo. Code is
// compared without cgo, so that file would pass unseen.
func (p *proof) refuseCountingWithCgo(ctx context.Context) error {
	enabled, err := p.tool.run(ctx, build{}, "go", "env", "CGO_ENABLED")
	if err != nil || enabled != "1" {
		return err
	}
	for _, arch := range p.Arches {
		built, err := p.sourceFiles(ctx, build{arch: arch, cgo: true}, p.roots()...)
		if err != nil {
			return err
		}
		compared, err := p.sourceFiles(ctx, build{arch: arch}, p.roots()...)
		if err != nil {
			return err
		}
		for _, path := range lists.Except(built, compared) {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return fmt.Errorf("provezero: read source: %w", err)
			}
			if usesCounters(file, p.counters) {
				return fmt.Errorf("provezero: %w: %s uses counters and is built only with cgo, but code is compared without cgo; "+
					"move that use, or the import of its package, to a file that needs no cgo, or set CGO_ENABLED=0 if production is built that way", ErrNothing, path)
			}
		}
	}
	return nil
}

// usesCounters reports whether a file does more with the counters package than to make and hold
// a Set, which the reference does too.
func usesCounters(file *ast.File, counters string) bool {
	names := make(map[string]bool)
	for _, spec := range file.Imports {
		switch {
		case spec.Path.Value != strconv.Quote(counters):
		case spec.Name == nil:
			names["counters"] = true
		default:
			names[spec.Name.Name] = true
		}
	}
	for node := range ast.Preorder(file) {
		if x, ok := node.(*ast.SelectorExpr); ok && x.Sel.Name != "Set" && x.Sel.Name != "New" {
			if pkg, ok := x.X.(*ast.Ident); ok && names[pkg.Name] {
				return true
			}
		}
	}
	return names["."]
}
