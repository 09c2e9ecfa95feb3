package instrument

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/edit"
)

// perForm is a function as a report names it, with or without the path of its package.
var perForm = regexp.MustCompile(`^(?:([^\s()]+)\.)?(?:\(\*?(\w+)\)\.)?(\w+)$`)

// parsePer reads the value of --per. In "x.y.Z" the y may be a type or the end of a path, so
// it is left in pkg, and declares tries both.
func parsePer(text string) (function, error) {
	m := perForm.FindStringSubmatch(text)
	if m == nil && text != "" {
		return function{}, fmt.Errorf("--per %q: want a function or method, as main.handle or example.org/relay.(*Topic).validate", text)
	} else if m == nil {
		return function{}, nil
	}
	return function{m[1], m[2], m[3]}, nil
}

// declares reports whether f is the function that per names.
func (r *rewriting) declares(per function, f *ast.FuncDecl) bool {
	if per.name != f.Name.Name || f.Body == nil {
		return false
	}
	pkg, recv := per.pkg, receiver(f)
	if per.recv == "" && recv != "" && pkg != "" { // pkg.T.M or T.M
		var ok bool
		if pkg, ok = strings.CutSuffix("."+pkg, "."+recv); !ok {
			return false
		}
		pkg = strings.TrimPrefix(pkg, ".")
	} else if per.recv != recv && (per.recv != "" || pkg != "") {
		return false
	}
	return pkg == "" && r.own || pkg == r.pkg || pkg == r.name || pkg == shortName(r.pkg) || pkg != "" && strings.HasSuffix(r.pkg, "/"+pkg)
}

// perMark begins the note for each function that --per matched. The linker's output is
// searched for it.
const perMark = "msgpath-per"

// testingHooks are the statements that begin methods of package testing.
var testingHooks = map[string]string{
	"(*B).ResetTimer": "msgpath_ResetTimer(b.name, b.timerOn)",
	"(*B).StartTimer": "msgpath_SetTimer(b.name, true)",
	"(*B).StopTimer":  "msgpath_SetTimer(b.name, false)",
	"(*B).runN":       "defer func() { msgpath_EndRun(b.name, b.N, b.bytes, b.Failed(), b.Skipped() || b.hasSub.Load()) }()",
	"(*B).doBench":    "defer msgpath_Result(b.name)",
	"(*B).Loop":       "msgpath_Iteration()",
	"(*PB).Next":      "msgpath_Iteration()",
	"(*M).Run":        "defer msgpath_EndTests()",
}

// messages instruments whatever begins a message.
func (r *rewriting) messages(per function) {
	r.functions(func(s *source, f *ast.FuncDecl) {
		if r.declares(per, f) {
			s.prepend(f.Body, "defer msgpath_Return(msgpath_Call())")
			s.messageStarts = append(s.messageStarts, f)
			r.note(perMark, r.pkg+"."+edit.FuncName(f))
			r.noteInlinable(f)
		}
		if code := testingHooks[edit.FuncName(f)]; r.pkg == "testing" && code != "" {
			s.prepend(f.Body, code)
		}
	})
	if r.pkg == "testing" {
		r.directives = append(r.directives, "//go:linkname msgpath_EndTests os.msgpath_EndTests\nfunc msgpath_EndTests()\n")
	}
	for _, s := range r.files {
		if r.pkg != "testing" && slices.ContainsFunc(s.Syntax.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"testing"` }) {
			s.numberIterations()
		}
	}
}

// numberIterations instruments the loops over b.N. Counts do not need it, but findings do: a
// repeat is work on the same message.
func (s *source) numberIterations() {
	benchmarks := make(map[string]bool) // names of parameters of type *testing.B
	isN := func(x ast.Expr) bool {
		field, ok := x.(*ast.SelectorExpr)
		if !ok || field.Sel.Name != "N" {
			return false
		}
		name, ok := field.X.(*ast.Ident)
		return ok && benchmarks[name.Name]
	}
	ast.Inspect(s.Syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncType:
			for _, name := range namesIn(n.Params, isBenchmark) {
				benchmarks[name] = true
			}
		case *ast.RangeStmt:
			if isN(n.X) {
				s.prepend(n.Body, "msgpath_Iteration()")
			}
		case *ast.ForStmt:
			if bound, ok := n.Cond.(*ast.BinaryExpr); ok && isN(bound.Y) {
				s.prepend(n.Body, "msgpath_Iteration()")
			}
		}
		return true
	})
}

func isBenchmark(t ast.Expr) bool {
	star, ok := t.(*ast.StarExpr)
	if !ok {
		return false
	}
	name, ok := star.X.(*ast.SelectorExpr)
	return ok && isIdent(name.X, "testing") && name.Sel.Name == "B"
}
