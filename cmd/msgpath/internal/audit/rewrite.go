package audit

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"

	"golang.org/x/tools/go/types/typeutil"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
)

const (
	probePath = module + "internal/base/probe"
	probeName = "probe_" // the name of that import, which no source uses
)

// A rewriter inserts the probes of one file. It visits outer nodes first, so their probes open first.
type rewriter struct {
	info *types.Info
	file *edit.File
}

// insertProbes inserts the probes into file. It adds no line, so call stacks have the lines of the source.
func insertProbes(info *types.Info, file *edit.File) {
	r := rewriter{info, file}
	ast.PreorderStack(file.Syntax, nil, r.visit)
	if file.Edited() {
		file.Insert(file.Syntax.Name.End(), fmt.Sprintf("; import %s %q", probeName, probePath))
	}
}

func (r rewriter) visit(n ast.Node, stack []ast.Node) bool {
	if x, isExpr := n.(ast.Expr); isExpr && r.info.Types[x].Value != nil {
		return false // a constant such as len(array) is not evaluated, and must stay constant
	}
	switch n := n.(type) {
	case *ast.RangeStmt:
		// for _, c := range b {  =>  for _, c := range b { probe.Step();
		if n.Value != nil && r.holdsBytes(n.X) {
			r.file.Insert(n.Body.Lbrace+1, probeName+".Step();")
		}
	case *ast.IndexExpr:
		switch {
		case r.holdsBytes(n.X):
			// b[i]  =>  probe.Byte(b)[i]
			r.wrap(n.X, "Byte")
		case r.isString(n.Index):
			// m[key]  =>  m[probe.Bytes(key)]
			r.wrap(n.Index, "Bytes")
		}
	case *ast.BinaryExpr:
		r.visitOperator(n, parentOf(stack))
	case *ast.AssignStmt:
		// s += t  =>  s += probe.Bytes(t)
		if n.Tok == token.ADD_ASSIGN && r.isString(n.Rhs[0]) {
			r.wrap(n.Rhs[0], "Bytes")
		}
	case *ast.CallExpr:
		r.visitCall(n, parentOf(stack))
	case *ast.SelectorExpr:
		r.visitSelector(n, parentOf(stack))
	}
	return true
}

func (r rewriter) visitOperator(x *ast.BinaryExpr, parent ast.Node) {
	outer, _ := parent.(*ast.BinaryExpr)
	switch {
	case x.Op != token.ADD && r.isString(x.X) && r.isString(x.Y):
		// s == t  =>  probe.Bytes(s) == t
		r.wrap(x.X, "Bytes")
	case r.isString(x) && (outer == nil || outer.Op != token.ADD):
		// s + t + u  =>  probe.Bytes(s + t + u)
		r.wrap(x, "Bytes")
	}
}

func (r rewriter) visitCall(call *ast.CallExpr, parent ast.Node) {
	if r.info.Types[call.Fun].IsType() {
		// string(b)  =>  string(probe.Bytes(b))
		// A parent that uses the conversion in place has a probe of its own, if it makes a pass.
		from := call.Args[0]
		changesKind := r.holdsBytes(from) && r.isString(call) != r.isString(from)
		if changesKind && r.mayCopyInto(call) && !uncounted.UsesInPlace(parent) {
			r.wrap(from, "Bytes")
		}
		return
	}
	switch callee := typeutil.Callee(r.info, call).(type) {
	case *types.Builtin:
		r.visitBuiltin(call, callee.Name(), parent)
	case *types.Func:
		r.visitFunctionCall(call, callee, parent)
	}
}

// mayCopyInto reports whether conversion yields a string or a slice, and not an array or an interface.
func (r rewriter) mayCopyInto(conversion *ast.CallExpr) bool {
	_, isSlice := r.info.TypeOf(conversion).Underlying().(*types.Slice)
	return isSlice || r.holdsBytes(conversion)
}

func (r rewriter) visitBuiltin(call *ast.CallExpr, name string, parent ast.Node) {
	last := len(call.Args) - 1
	switch {
	case name == "copy" && r.holdsBytes(call.Args[last]) && !runsLater(parent):
		// copy(to, b)  =>  probe.Copied(copy(to, b))
		r.wrap(call, "Copied")
	case name == "copy", name == "clear", name == "append" && call.Ellipsis.IsValid():
		// append(to, b...)  =>  append(to, probe.Bytes(b)...)
		if r.holdsBytes(call.Args[last]) {
			r.wrap(call.Args[last], "Bytes")
		}
	}
}

// wrap makes x the argument of a function of package probe.
func (r rewriter) wrap(x ast.Expr, probe string) { r.wrapAll(x, x, probe+"(") }

// wrapAll makes the expressions from first to last the arguments of a call that begins with opening.
func (r rewriter) wrapAll(first, last ast.Expr, opening string) {
	r.file.Insert(first.Pos(), probeName+"."+opening)
	r.file.Insert(last.End(), ")")
}

// variableType returns the type of x, or nil if x is a constant, nil or a type, which no probe can take.
func (r rewriter) variableType(x ast.Expr) types.Type {
	tv := r.info.Types[x]
	if !tv.IsValue() || tv.Value != nil || tv.IsNil() {
		return nil
	}
	return tv.Type
}

// holdsBytes reports whether x is a string or a slice of bytes, or may be one in some instance of a generic function.
func (r rewriter) holdsBytes(x ast.Expr) bool {
	t := r.variableType(x)
	if t == nil {
		return false
	}
	slice, isSlice := t.Underlying().(*types.Slice)
	return uncounted.IsBytes(t) || uncounted.IsString(t) || isTypeParameter(t) || isSlice && isTypeParameter(slice.Elem())
}

func (r rewriter) isString(x ast.Expr) bool {
	t := r.variableType(x)
	return t != nil && uncounted.IsString(t)
}

func isTypeParameter(t types.Type) bool {
	_, ok := types.Unalias(t).(*types.TypeParam)
	return ok
}

// parentOf returns the innermost node of stack other than parentheses.
func parentOf(stack []ast.Node) ast.Node {
	last := len(stack) - 1
	if _, isParen := stack[last].(*ast.ParenExpr); isParen {
		return parentOf(stack[:last])
	}
	return stack[last]
}

// runsLater reports whether parent is a go or defer statement. A probe around its call would make that call at once.
func runsLater(parent ast.Node) bool {
	switch parent.(type) {
	case *ast.GoStmt, *ast.DeferStmt:
		return true
	}
	return false
}
