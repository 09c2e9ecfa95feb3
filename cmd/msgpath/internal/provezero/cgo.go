package provezero

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
)

// refuseCountingWithCgo fails if the production build counts in a file that a build without cgo
// lacks. Code is compared without cgo, so that file would pass unseen.
func (p *proof) refuseCountingWithCgo(ctx context.Context) error {
	built, err := p.countingFiles(ctx, build{})
	if err != nil {
		return err
	}
	compared, err := p.countingFiles(ctx, build{withoutCgo: true})
	if err != nil {
		return err
	}
	if unseen := without(built, compared); len(unseen) > 0 {
		return fmt.Errorf("provezero: %w: %s imports counters and is built only with cgo, but code is compared without cgo; "+
			"count in a file that needs no cgo, or set CGO_ENABLED=0 if production is built that way", ErrNothing, unseen[0])
	}
	return nil
}

// countingFiles returns the files of the node that import counters in b.
func (p *proof) countingFiles(ctx context.Context, b build) ([]string, error) {
	users, err := p.tool.dependents(ctx, b, p.counters, p.Node)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, pkg := range users {
		for _, path := range pkg.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
			if err != nil {
				return nil, fmt.Errorf("provezero: read imports: %w", err)
			}
			if slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == strconv.Quote(p.counters) }) {
				paths = append(paths, path)
			}
		}
	}
	return paths, nil
}
