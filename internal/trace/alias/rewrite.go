package alias

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/sharing"
	"github.com/msgpath/msgpath/internal/trace/edit"
)

// These are the names that an edited file gets.
const (
	fenceName = "msgpathFence"
	scopeName = "msgpathScope"
)

// A rewriting says how the files of one of the user's packages are edited. testdata/rewrite shows the results.
type rewriting struct {
	isChanged     bool // the package's code has changed
	isTested      bool // the binary runs its tests
	watchesStores bool // copy and append tell package fence what they overwrite
	needsGenerics bool // its module's version of Go has none

	declared map[string]bool // the names at the package's top level
	copies   []*removedCopy  // to put back, of any package
	tokens   sharing.Tokens  // of any package
}

// A wrapper is a call that is put around a part of a file.
type wrapper struct {
	start, end    token.Pos
	before, after string
	isView        bool // the call returns a view of its argument
	isCopy        bool // and that view is a removed copy
}

func wrap(e ast.Expr, function, moreArguments string) wrapper {
	return wrapper{start: e.Pos(), end: e.End(), before: fenceName + "." + function + "(", after: moreArguments + ")"}
}

// rewrite returns the edited text of a file, or nil if it needs no edit. No edit moves a line.
func (r rewriting) rewrite(file *edit.File) []byte {
	hadDirectives := blankLineDirectives(file)
	wrappers := append(r.restoredCopies(file), r.lentTokens(file)...)
	for _, d := range file.Syntax.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && (f.Body == nil || hasFixedStack(f)) {
			continue
		}
		if !isTestFile(file.Name) {
			wrappers = append(wrappers, unsafeStrings(d)...)
		}
		if r.watchesStores {
			wrappers = append(wrappers, r.stores(d)...)
		}
	}
	r.addPrologues(file, wrappers)

	// Outer calls open first and close last. Of two around the same text, the earlier one is outside.
	slices.SortStableFunc(wrappers, func(a, b wrapper) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(b.end, a.end)) })
	for _, w := range wrappers {
		file.Insert(w.start, w.before)
	}
	for _, w := range slices.Backward(wrappers) {
		file.Insert(w.end, w.after)
	}
	r.endCalls(file)
	if !file.Edited() && !hadDirectives && !r.isTested { // the import starts the check
		return nil
	}
	return withFence(file, r.needsGenerics)
}

// blankLineDirectives makes call stacks name the real lines of a generated file, and reports whether it had any.
func blankLineDirectives(file *edit.File) (found bool) {
	for _, group := range file.Syntax.Comments {
		for _, comment := range group.List {
			if strings.HasPrefix(comment.Text[len("//"):], "line ") {
				copy(file.Text[file.Offset(comment.Pos())+len("//"):], "    ")
				found = true
			}
		}
	}
	return found
}

// hasFixedStack reports whether a function must not grow its stack, which a call of package fence may do.
func hasFixedStack(f *ast.FuncDecl) bool {
	return f.Doc != nil && slices.ContainsFunc(f.Doc.List, func(c *ast.Comment) bool { return c.Text == "//go:nosplit" })
}

// restoredCopies wraps the values that the base copied or allocated for each use.
func (r rewriting) restoredCopies(file *edit.File) (wrappers []wrapper) {
	for _, c := range r.copies {
		if c.Function.File.Name != file.Name {
			continue
		}
		function := "Restore"
		if c.IsReuse {
			function = "Reuse"
		}
		for _, value := range c.Values {
			w := wrapper{
				start:  file.Syntax.FileStart + token.Pos(value.Start),
				end:    file.Syntax.FileStart + token.Pos(value.End),
				before: fmt.Sprintf("%s.%s(&%s, %d, ", fenceName, function, scopeName, c.number),
				after:  ")",
				isView: true,
				isCopy: true,
			}
			if value.AssignedAt != 0 { // the call gets a statement of its own
				variable := string(file.Text[value.Start:value.End])
				w.start = file.Syntax.FileStart + token.Pos(value.AssignedAt)
				w.end = w.start
				w.before = "; " + variable + " = " + w.before + variable
			}
			wrappers = append(wrappers, w)
		}
	}
	return wrappers
}

// lentTokens wraps the calls of Scanner.Bytes. Scan has lent the token already, but a finding should name the
// line that takes it, and that line may be the only new one.
func (r rewriting) lentTokens(file *edit.File) (wrappers []wrapper) {
	for _, call := range r.tokens[file.Name] {
		wrappers = append(wrappers, wrapper{
			start:  file.Syntax.FileStart + token.Pos(call.Start),
			end:    file.Syntax.FileStart + token.Pos(call.End),
			before: fenceName + ".Token(",
			after:  ")",
		})
	}
	return wrappers
}

// endCalls tells package fence when a call that got the bytes of a removed copy has returned.
func (r rewriting) endCalls(file *edit.File) {
	for _, c := range r.copies {
		if c.Function.File.Name != file.Name || c.Review != sharing.UnlessOnlyRead {
			continue
		}
		for _, end := range c.CallEnds {
			file.Insert(file.Syntax.FileStart+token.Pos(end), fmt.Sprintf("; %s.Returned(%d)", scopeName, c.number))
		}
	}
}

// unsafeStrings wraps the strings that are made with package unsafe.
func unsafeStrings(d ast.Decl) (wrappers []wrapper) {
	ast.PreorderStack(d, nil, func(n ast.Node, above []ast.Node) bool {
		isString := false
		switch n := n.(type) {
		case *ast.CallExpr:
			isString = types.ExprString(n.Fun) == "unsafe.String"
		case *ast.StarExpr:
			isString = strings.HasPrefix(types.ExprString(n), "*(*string)(unsafe.Pointer(&") && !isVariable(n, above)
		}
		if isString {
			w := wrap(n.(ast.Expr), "String", "")
			w.isView = true
			wrappers = append(wrappers, w)
		}
		return true
	})
	return wrappers
}

// isVariable reports whether an expression is assigned to, or its address is taken.
func isVariable(e ast.Expr, above []ast.Node) bool {
	switch parent := above[len(above)-1].(type) {
	case *ast.ParenExpr:
		return isVariable(parent, above[:len(above)-1])
	case *ast.AssignStmt:
		return slices.Contains(parent.Lhs, e)
	case *ast.RangeStmt:
		return parent.X != e
	case *ast.UnaryExpr:
		return parent.Op == token.AND
	}
	return false
}

// stores wraps the calls of copy and append whose destination can be evaluated twice.
func (r rewriting) stores(d ast.Decl) (wrappers []wrapper) {
	hooks := map[string]string{"copy": "Copied", "append": "Appended"}
	local := declaredWithin(d)
	ast.PreorderStack(d, nil, func(n ast.Node, above []ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) < 2 || !isPure(call.Args[0]) {
			return true
		}
		switch above[len(above)-1].(type) {
		case *ast.DeferStmt, *ast.GoStmt:
			return true
		}
		if name, ok := call.Fun.(*ast.Ident); ok && hooks[name.Name] != "" && !r.declared[name.Name] && !local[name.Name] {
			wrappers = append(wrappers, wrap(call, hooks[name.Name], ", "+types.ExprString(call.Args[0])))
		}
		return true
	})
	return wrappers
}

// isPure reports whether an expression has no effect, and [types.ExprString] writes it in full on one line.
func isPure(e ast.Expr) bool {
	for n := range ast.Preorder(e) {
		switch n := n.(type) {
		case *ast.Ident, *ast.SelectorExpr, *ast.IndexExpr, *ast.SliceExpr, *ast.StarExpr, *ast.ParenExpr, *ast.BinaryExpr:
		case *ast.BasicLit:
			if strings.Contains(n.Value, "\n") {
				return false
			}
		case *ast.CallExpr:
			if name := types.ExprString(n.Fun); name != "len" && name != "cap" {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// declaredIn returns the names of the functions and variables at the top level of some files.
func declaredIn(files []*edit.File) map[string]bool {
	names := make(map[string]bool)
	for _, file := range files {
		ast.Inspect(file.Syntax, func(n ast.Node) bool {
			if f, ok := n.(*ast.FuncDecl); ok {
				names[f.Name.Name] = names[f.Name.Name] || f.Recv == nil
				return false
			}
			if spec, ok := n.(*ast.ValueSpec); ok {
				for _, name := range spec.Names {
					names[name.Name] = true
				}
				return false
			}
			return true
		})
	}
	return names
}

// declaredWithin returns the names of the variables, parameters and fields in a declaration.
func declaredWithin(d ast.Decl) map[string]bool {
	names := make(map[string]bool)
	add := func(targets ...ast.Expr) {
		for _, target := range targets {
			if name, ok := target.(*ast.Ident); ok {
				names[name.Name] = true
			}
		}
	}
	for n := range ast.Preorder(d) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			add(n.Lhs...)
		case *ast.RangeStmt:
			add(n.Key, n.Value)
		case *ast.Field:
			for _, name := range n.Names {
				add(name)
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				add(name)
			}
		}
	}
	return names
}

var buildConstraint = regexp.MustCompile(`(?m)^//go:build `)

// withFence returns the edited text of a file, which imports package fence. With needsGenerics, it
// raises the file's language version to one that has them and still has the old loop variables.
func withFence(file *edit.File, needsGenerics bool) []byte {
	file.Insert(file.Syntax.Name.End(), fmt.Sprintf("; import %s %q", fenceName, fencePath))
	file.Insert(file.Syntax.FileEnd, "\nvar _ "+fenceName+".Scope\n")
	text := file.Bytes()
	if !needsGenerics {
		return text
	}
	header := file.Offset(file.Syntax.Package)
	comments := buildConstraint.ReplaceAll(text[:header], []byte("// "))                                   // the file is already selected
	return slices.Concat([]byte("//go:build go1.21\n\n//line "+file.Name+":1\n"), comments, text[header:]) //msgpath:uncounted source text, not a message
}

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }
