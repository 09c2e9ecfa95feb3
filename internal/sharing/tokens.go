package sharing

import (
	"context"
	"go/ast"
	"go/types"
)

// Tokens lists, by file name, the calls of the method Bytes of a bufio.Scanner. Telling them from other calls
// takes type information, which package alias does not have.
type Tokens map[string][]Value

// addTokens lists the calls of Scanner.Bytes in the packages that have been searched. If a package has any in the
// working tree, those of its base are listed too, so that an old fault is reported at the same line on both sides.
func (p *program) addTokens(ctx context.Context, r *Result) {
	r.Tokens, r.BaseTokens = make(Tokens), make(Tokens)
	for _, changed := range p.change.Packages {
		head := p.loaded[packageID{p.change.Head, changed.ImportPath}]
		former := changed.Former.Package
		hasCalls := p.listTokens(head, r.Tokens)
		if hasCalls && former != nil {
			p.listTokens(p.load(ctx, p.change.Base, former.ImportPath), r.BaseTokens)
		}
	}
}

// listTokens adds the calls of Scanner.Bytes in u, which may be nil, and reports whether there are any.
func (p *program) listTokens(u *unit, into Tokens) (found bool) {
	if u == nil || u.info == nil {
		return false
	}
	for _, file := range u.files {
		positions := p.ssa.Fset.File(file.FileStart)
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && returnsToken(call, u.info) {
				into[positions.Name()] = append(into[positions.Name()], Value{Start: positions.Offset(call.Pos()), End: positions.Offset(call.End())})
				found = true
			}
		}
	}
	return found
}

func returnsToken(call *ast.CallExpr, info *types.Info) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	method, ok := info.Uses[selector.Sel].(*types.Func)
	return ok && method.FullName() == "(*bufio.Scanner).Bytes"
}
