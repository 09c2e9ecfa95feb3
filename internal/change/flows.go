package change

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// A body is a function with its types, and with where its values go.
type body struct {
	program *program
	info    *types.Info
	node    ast.Node

	parameters []types.Object // the receiver first; nil for one without a name
	flows      []*flow        // each after those that it contains or that precede it
	calls      []*ast.CallExpr

	isOpaque func(*types.Func) bool // these functions are not looked into
	isTraced func(ast.Node) bool    // a trace has shown a copy at this call
	restored map[*flow]bool         // these get their copy back
	known    map[*flow][]origin     // results of originsOfFlow
}

// A flow is a value and where it goes.
type flow struct {
	sink   sink
	value  ast.Expr // nil for the zero value of a declaration
	result int      // which result of value it is, if that has several
	target ast.Expr // what is assigned to, or nil

	call *ast.CallExpr // of which it is an argument, unless that is a builtin or starts a goroutine

	end     token.Pos // from where on an assignment has effect
	block   ast.Node  // the innermost block or clause around it
	loop    ast.Node  // the body of the innermost loop around it, or nil
	inOuter bool      // it is in no function literal

	isStatement bool // it is an assignment after which another statement may stand
}

// A sink is where a value goes, in terms that survive most edits of the code around it.
type sink struct {
	kind  sinkKind
	name  string // of the variable, field or called function
	index int    // of the result, argument or element
}

type sinkKind int

const (
	toVariable  sinkKind = iota // a local one
	toArgument                  // of a call
	toAppend                    // as the slice that is appended to
	toResult                    // of the function or a literal in it
	toMemory                    // a field, an element or a global variable
	toChannel                   // by a send
	toGoroutine                 // as an argument of a go statement
)

// keeps reports whether bytes that go there can outlive a call or an iteration. Variables and arguments
// are left out, because code may take a slice of a buffer before it fills that buffer.
func (s sink) keeps() bool { return s.kind >= toResult }

func newBody(p *program, info *types.Info, node ast.Node) *body {
	b := &body{
		program: p, info: info, node: node,
		isOpaque: func(*types.Func) bool { return false },
		isTraced: func(ast.Node) bool { return false },
		restored: make(map[*flow]bool),
		known:    make(map[*flow][]origin),
	}
	if d, ok := node.(*ast.FuncDecl); ok {
		b.addParameters(d.Recv)
		b.addParameters(d.Type.Params)
	}
	ast.PreorderStack(node, nil, func(n ast.Node, above []ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			b.calls = append(b.calls, call)
		}
		for _, f := range b.flowsAt(n, above) {
			f.place(n, above)
			b.flows = append(b.flows, f)
		}
		return true
	})
	slices.Reverse(b.flows) // of two that end together, the inner one comes first
	slices.SortStableFunc(b.flows, func(x, y *flow) int { return cmp.Compare(x.end, y.end) })
	return b
}

func (b *body) addParameters(list *ast.FieldList) {
	if list == nil {
		return
	}
	for _, field := range list.List {
		if len(field.Names) == 0 {
			b.parameters = append(b.parameters, nil)
		}
		for _, name := range field.Names {
			b.parameters = append(b.parameters, b.info.Defs[name])
		}
	}
}

func (f *flow) place(n ast.Node, above []ast.Node) {
	f.end, f.inOuter = n.End(), true
	if f.target == nil {
		f.end = f.value.End()
	}
	for _, outer := range above {
		switch outer := outer.(type) {
		case *ast.BlockStmt, *ast.CaseClause, *ast.CommClause:
			f.block = outer
		case *ast.ForStmt:
			f.loop = outer.Body
		case *ast.RangeStmt:
			f.loop = outer.Body
		case *ast.FuncLit:
			f.inOuter = false
		}
	}
	if assignment, ok := n.(*ast.AssignStmt); ok {
		clause, isClause := f.block.(*ast.CommClause)
		f.isStatement = above[len(above)-1] == f.block && (!isClause || clause.Comm != assignment)
	}
}

// flowsAt returns the values that a node assigns, returns, sends or passes.
func (b *body) flowsAt(n ast.Node, above []ast.Node) (flows []*flow) {
	switch n := n.(type) {
	case *ast.AssignStmt:
		if n.Tok == token.ASSIGN || n.Tok == token.DEFINE {
			return b.assignments(n.Lhs, n.Rhs)
		}
	case *ast.ValueSpec:
		var targets []ast.Expr
		for _, name := range n.Names {
			targets = append(targets, name)
		}
		return b.assignments(targets, n.Values)
	case *ast.SendStmt:
		return []*flow{{sink: sink{kind: toChannel}, value: n.Value}}
	case *ast.ReturnStmt:
		return b.results(n.Results)
	case *ast.CompositeLit:
		for i, value := range n.Elts {
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				flows = append(flows, &flow{sink: sink{kind: toMemory, name: lastName(pair.Key)}, value: pair.Value})
			} else {
				flows = append(flows, &flow{sink: sink{kind: toMemory, index: i}, value: value})
			}
		}
	case *ast.CallExpr:
		_, startsGoroutine := above[len(above)-1].(*ast.GoStmt)
		return b.arguments(n, startsGoroutine)
	}
	return flows
}

func (b *body) assignments(targets, values []ast.Expr) (flows []*flow) {
	for i, target := range targets {
		f := &flow{sink: sink{kind: toMemory, name: lastName(target)}, target: target}
		if name, ok := target.(*ast.Ident); ok && (name.Name == "_" || b.isLocal(b.info.ObjectOf(name))) {
			f.sink.kind = toVariable
		}
		if len(values) == len(targets) {
			f.value = values[i]
		} else if len(values) == 1 {
			f.value, f.result = values[0], i
		}
		flows = append(flows, f)
	}
	return flows
}

func (b *body) results(values []ast.Expr) (flows []*flow) {
	for i, value := range values {
		count := 1
		if tuple, ok := b.info.TypeOf(value).(*types.Tuple); ok {
			count = tuple.Len()
		}
		for result := range count {
			flows = append(flows, &flow{sink: sink{kind: toResult, index: i + result}, value: value, result: result})
		}
	}
	return flows
}

func (b *body) arguments(call *ast.CallExpr, startsGoroutine bool) (flows []*flow) {
	builtin := b.builtinOf(call)
	if b.info.Types[call.Fun].IsType() || builtin != "" && builtin != "append" {
		return nil
	}
	for i, value := range call.Args {
		s := sink{kind: toArgument, name: lastName(call.Fun), index: i}
		switch {
		case builtin == "append" && i == 0:
			s = sink{kind: toAppend}
		case builtin == "append" && call.Ellipsis.IsValid():
			continue
		case builtin == "append":
			s = sink{kind: toMemory, name: "append"}
		case startsGoroutine:
			s.kind = toGoroutine
		}
		f := &flow{sink: s, value: value}
		if s.kind == toArgument {
			f.call = call
		}
		flows = append(flows, f)
	}
	return flows
}

func (b *body) isLocal(variable types.Object) bool {
	return variable != nil && contains(b.node, variable.Pos())
}

// typeOf returns the type of the value of a flow, or nil.
func (b *body) typeOf(f *flow) types.Type {
	if f.value == nil {
		return b.info.TypeOf(f.target)
	}
	if tuple, ok := b.info.TypeOf(f.value).(*types.Tuple); ok && f.result < tuple.Len() {
		return tuple.At(f.result).Type()
	}
	return b.info.TypeOf(f.value)
}

func (b *body) isOneOfSeveral(f *flow) bool {
	_, isTuple := b.info.TypeOf(f.value).(*types.Tuple)
	return isTuple
}

// calleeOf returns the function, method or builtin that a call names, or nil.
func (b *body) calleeOf(call *ast.CallExpr) types.Object {
	name := ast.Unparen(call.Fun)
	switch generic := name.(type) {
	case *ast.IndexExpr:
		name = generic.X
	case *ast.IndexListExpr:
		name = generic.X
	}
	switch name := name.(type) {
	case *ast.Ident:
		return b.info.Uses[name]
	case *ast.SelectorExpr:
		return b.info.Uses[name.Sel]
	}
	return nil
}

// builtinOf returns the name of the builtin that is called, those of package unsafe included, or "".
func (b *body) builtinOf(call *ast.CallExpr) string {
	if builtin, ok := b.calleeOf(call).(*types.Builtin); ok {
		return builtin.Name()
	}
	return ""
}

// lastName returns the name of a variable, field or function without what it is selected from, or "".
func lastName(e ast.Expr) string {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// unsliced returns what an expression is a slice of.
func unsliced(e ast.Expr) ast.Expr {
	if slice, ok := ast.Unparen(e).(*ast.SliceExpr); ok {
		return unsliced(slice.X)
	}
	return ast.Unparen(e)
}

// textOf returns an expression in a form that does not depend on its layout.
func textOf(e ast.Expr) string { return types.ExprString(e) }

func contains(n ast.Node, at token.Pos) bool { return n != nil && n.Pos() <= at && at < n.End() }
