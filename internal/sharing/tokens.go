package sharing

import (
	"context"
	"go/ast"
	"go/types"
)

// Tokens lists the calls of (*bufio.Scanner).Bytes, by file name. Package alias needs the list because it has no type
// information, and so cannot tell these calls from those of other methods named Bytes.
type Tokens map[string][]Value

// addTokens lists in r the calls of Scanner.Bytes in the packages that have been searched. If a package has any in the
// working tree, the calls in its base version are listed too. Package alias then reports a bug that the base already
// had at the same call on both sides.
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
		tokenFile := p.ssa.Fset.File(file.FileStart)
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && isScannerBytesCall(call, u.info) {
				into[tokenFile.Name()] = append(into[tokenFile.Name()], Value{Start: tokenFile.Offset(call.Pos()), End: tokenFile.Offset(call.End())})
				found = true
			}
		}
	}
	return found
}

func isScannerBytesCall(call *ast.CallExpr, info *types.Info) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	method, ok := info.Uses[selector.Sel].(*types.Func)
	return ok && method.FullName() == "(*bufio.Scanner).Bytes"
}
