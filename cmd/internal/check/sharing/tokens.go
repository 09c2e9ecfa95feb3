package sharing

import (
	"context"
	"go/ast"
	"go/types"
)

// This file lists the calls of (*bufio.Scanner).Bytes, whose result package bufio calls a token. Package alias, which
// instruments these calls for its test runs, needs the list because it has no type information. It cannot tell them
// from the calls of other methods named Bytes.

// addScannerBytesCalls sets r.Tokens to the calls of Scanner.Bytes in the searched packages of the working tree. For
// each package that has such a call, it also adds the calls in the base's version of the package to r.BaseTokens.
//
// Package alias needs both lists to recognize a bug that the base already had. With the calls instrumented in both
// versions, it reports such a bug at the same call in each.
func (p *program) addScannerBytesCalls(ctx context.Context, r *Result) {
	r.Tokens, r.BaseTokens = make(Expressions), make(Expressions)
	for _, changed := range p.change.Packages {
		head := p.loaded[packageID{p.change.Head, changed.ImportPath}]
		former := changed.Former.Package
		hasCalls := p.collectScannerBytesCalls(head, r.Tokens)
		if hasCalls && former != nil {
			p.collectScannerBytesCalls(p.load(ctx, p.change.Base, former.ImportPath), r.BaseTokens)
		}
	}
}

// collectScannerBytesCalls adds the calls of Scanner.Bytes in the package u to into, and reports whether it found any.
// u may be nil.
func (p *program) collectScannerBytesCalls(u *unit, into Expressions) (found bool) {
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
