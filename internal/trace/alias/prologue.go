package alias

import (
	"fmt"
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/trace/edit"
)

// This file adds statements at the start of functions.

// addPrologues edits the functions and function literals of a file that gets some wrappers.
func (r rewriting) addPrologues(file *edit.File, wrappers []wrapper) {
	for n := range ast.Preorder(file.Syntax) {
		switch f := n.(type) {
		case *ast.FuncLit:
			if hasOwnCopy(f.Body, wrappers) {
				prepend(file, f.Body, append(watchResults(file, f.Type, "CopiesInResult"), openScope...))
			}
		case *ast.FuncDecl:
			if f.Body != nil {
				prepend(file, f.Body, r.prologueOf(file, f, wrappers))
			}
		}
	}
}

// openScope comes after watchResults, so that the scope has ended when the results are looked at.
var openScope = []string{"var " + scopeName + " fence.Scope", "defer " + scopeName + ".End()"}

func prepend(file *edit.File, body *ast.BlockStmt, statements []string) {
	for _, statement := range statements {
		file.Insert(body.Lbrace+1, " "+strings.ReplaceAll(statement, "fence.", fenceName+".")+";")
	}
}

func (r rewriting) prologueOf(file *edit.File, f *ast.FuncDecl, wrappers []wrapper) (statements []string) {
	argument := borrowed(f)
	if isTestFile(file.Name) {
		if argument != "" {
			return []string{argument + " = fence.Detach(" + argument + ")"}
		}
		return nil
	}
	hasCopy := hasOwnCopy(f.Body, wrappers)
	if hasFixedStack(f) && !hasCopy {
		return nil
	}
	makesView := slices.ContainsFunc(wrappers, func(w wrapper) bool { return w.isView && f.Pos() < w.start && w.end < f.End() })
	switch {
	case argument != "": // see lendArguments
	case makesView:
		statements = watchInputs(slices.Concat(byteParameters(f), namedParameters(f)))
	case f.Name.IsExported() && (r.isChanged || r.isTested):
		statements = watchInputs(byteParameters(f))
	}
	switch {
	case f.Name.IsExported() && r.isChanged:
		statements = append(statements, watchResults(file, f.Type, "Result")...)
	case hasCopy: // any other fault in these results may be old, and the base would not show it
		statements = append(statements, watchResults(file, f.Type, "CopiesInResult")...)
	}
	if hasCopy {
		statements = append(statements, openScope...)
	}
	return statements
}

// lendArguments edits the methods of a file that must not keep their argument, and reports whether one
// of them is unchanged. It comes before the other edits, so that the loan ends after all deferred calls.
func lendArguments(file *edit.File, changed []*change.Function) (hasUnchanged bool) {
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Body == nil || hasFixedStack(f) || borrowed(f) == "" {
			continue
		}
		isThis := func(c *change.Function) bool { return c.File.Name == file.Name && c.Name == edit.FuncName(f) }
		function := "BorrowAlways"
		if !slices.ContainsFunc(changed, isThis) {
			function, hasUnchanged = "Borrow", true
		}
		prepend(file, f.Body, []string{fmt.Sprintf("defer fence.Return(fence.%s(&%s))", function, borrowed(f))})
	}
	return hasUnchanged
}

// skipWhenCrowded makes the tests of a file spend no time in a process that cannot watch them. A test that
// has no name for its parameter runs anyway.
func skipWhenCrowded(file *edit.File) {
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || !isTestFunction(f, "Test") {
			continue
		}
		if names := f.Type.Params.List[0].Names; len(names) == 1 && names[0].Name != "_" {
			prepend(file, f.Body, []string{"if fence.IsCrowdedOut() { " + names[0].Name + ".SkipNow() }"})
		}
	}
}

// resampleIn restarts the sampling where some tests of a file begin, and where they continue after t.Parallel().
func resampleIn(file *edit.File, tests []string) {
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Body == nil || !slices.Contains(tests, f.Name.Name) {
			continue
		}
		prepend(file, f.Body, []string{"fence.Resample()"})
		for _, statement := range f.Body.List {
			if call, ok := statement.(*ast.ExprStmt); ok && strings.HasSuffix(types.ExprString(call.X), ".Parallel()") {
				file.Insert(call.End(), "; "+fenceName+".Resample()")
			}
		}
	}
}

// hasOwnCopy reports whether a removed copy is in a body, and in no function literal within it.
func hasOwnCopy(body *ast.BlockStmt, wrappers []wrapper) bool {
	return slices.ContainsFunc(wrappers, func(w wrapper) bool {
		surrounds := func(n ast.Node) bool { return n.Pos() < w.start && w.end < n.End() }
		if !w.isCopy || !surrounds(body) {
			return false
		}
		for n := range ast.Preorder(body) {
			if literal, ok := n.(*ast.FuncLit); ok && surrounds(literal.Body) {
				return false
			}
		}
		return true
	})
}

func watchInputs(names []string) (statements []string) {
	for _, name := range names {
		statements = append(statements, "fence.Input("+name+")")
	}
	return statements
}

// withoutBytes matches the types in which package fence would find no bytes. A deferred call keeps a
// function from being inlined, so it is not added for nothing.
var withoutBytes = regexp.MustCompile(`^(error|bool|byte|rune|u?int\d*|uintptr|float\d+)$|^(func\(|map\[|chan |chan<-|<-chan )`)

// watchResults defers a function of package fence for each result that may hold bytes.
func watchResults(file *edit.File, f *ast.FuncType, function string) (statements []string) {
	if f.Results == nil {
		return nil
	}
	mayHoldBytes := func(field *ast.Field) bool { return !withoutBytes.MatchString(types.ExprString(field.Type)) }
	if !slices.ContainsFunc(f.Results.List, mayHoldBytes) {
		return nil
	}
	for i, names := range nameResults(file, f) {
		for _, name := range names {
			if name != "_" && mayHoldBytes(f.Results.List[i]) {
				statements = append(statements, fmt.Sprintf("defer fence.%s(&%s)", function, name))
			}
		}
	}
	return statements
}

// nameResults returns the names of each field of a function's results, and adds them if there are none.
func nameResults(file *edit.File, f *ast.FuncType) (names [][]string) {
	if !f.Results.Opening.IsValid() {
		file.Insert(f.Results.Pos(), "(")
		file.Insert(f.Results.End(), ")")
	}
	for i, field := range f.Results.List {
		var own []string
		for _, name := range field.Names {
			own = append(own, name.Name)
		}
		if len(own) == 0 {
			own = []string{fmt.Sprint("msgpathResult", i)}
			file.Insert(field.Pos(), own[0]+" ")
		}
		names = append(names, own)
	}
	return names
}

// mustNotKeep has the methods whose interface forbids keeping the argument, with their results.
var mustNotKeep = map[string][]string{
	"Write":           {"int", "error"},
	"UnmarshalJSON":   {"error"},
	"UnmarshalText":   {"error"},
	"UnmarshalBinary": {"error"},
}

// borrowed returns the name of the parameter that f must not keep, or "".
func borrowed(f *ast.FuncDecl) string {
	want, isListed := mustNotKeep[f.Name.Name]
	names := byteParameters(f)
	if !isListed || f.Recv == nil || f.Type.Params.NumFields() != 1 || len(names) != 1 || f.Type.Results == nil {
		return ""
	}
	var results []string
	for _, field := range f.Type.Results.List {
		results = append(results, types.ExprString(field.Type))
	}
	if !slices.Equal(results, want) {
		return ""
	}
	return names[0]
}

func byteParameters(f *ast.FuncDecl) (names []string) {
	for _, field := range f.Type.Params.List {
		for _, name := range field.Names {
			if types.ExprString(field.Type) == "[]byte" && name.Name != "_" {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

// namedParameters returns the receiver and the parameters whose types may be defined as byte slices.
func namedParameters(f *ast.FuncDecl) (names []string) {
	fields := f.Type.Params.List
	if f.Recv != nil {
		fields = slices.Concat(f.Recv.List, fields)
	}
	for _, field := range fields {
		switch field.Type.(type) {
		case *ast.Ident, *ast.SelectorExpr:
			if types.Universe.Lookup(types.ExprString(field.Type)) != nil {
				continue
			}
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" })
}
