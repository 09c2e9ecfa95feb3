package change

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// This file follows a value back to the memory that it may refer to. It reads assignments in the order
// of the source, and ignores what a loop carries into its next iteration.

// An origin is memory that a value may refer to.
type origin struct {
	kind originKind
	name string   // equal for the same memory in both versions of a function, such as "r.buffer"
	node ast.Node // the allocation or the copy

	sources      []origin // what was copied into it, or passed to an unknown function
	copiesString bool     // the source of the copy is a string
	isCast       bool     // package unsafe was involved, so even a string may change

	parameter int    // if the memory is reached from a parameter, its index plus 1
	path      string // the fields on the way from that variable, such as ".buffer"
}

type originKind int

const (
	unknown   originKind = iota // the result of a call that cannot be followed
	shared                      // memory that others can reach
	refilled                    // such memory, with a copy written over its old content
	empty                       // a nil slice
	allocated                   // new memory
	copied                      // new memory with a copy in it
)

// restored is the name of the origin of a value that gets its copy back.
const restored = "(restored)"

func (o origin) isPrivate() bool { return o.kind == allocated || o.kind == copied }

func (o origin) isCopy() bool { return o.kind == copied || o.kind == refilled }

func (o origin) isFreshCopy() bool { return o.kind == copied }

// isSameMemory also matches a field with the result of a method that returns it, whose name lacks the path.
func (o origin) isSameMemory(other origin) bool {
	return o.path == other.path && strings.TrimSuffix(o.name, o.path) == strings.TrimSuffix(other.name, o.path)
}

func (o origin) hasSource(name string) bool {
	return slices.ContainsFunc(o.sources, func(source origin) bool { return source.name == name })
}

// distinct drops repeats, which would otherwise double with each conditional assignment.
func distinct(origins []origin) (kept []origin) {
	const maxOrigins = 16
	for _, o := range origins {
		isSame := func(other origin) bool { return other.kind == o.kind && other.name == o.name }
		if len(kept) < maxOrigins && !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, o)
		}
	}
	return kept
}

func one(kind originKind, e ast.Expr) []origin {
	return []origin{{kind: kind, name: textOf(e), node: e}}
}

func (b *body) originsOfFlow(f *flow) []origin {
	if b.restored[f] {
		return []origin{{kind: copied, name: restored, node: f.value}}
	}
	if origins, ok := b.known[f]; ok {
		return origins
	}
	b.known[f] = nil // a buffer may be copied into itself
	var origins []origin
	switch {
	case f.value != nil:
		origins = b.originsOf(f.value, f.result)
	case isBytes(b.typeOf(f)):
		origins = one(empty, f.target)
	default:
		origins = one(allocated, f.target)
	}
	for _, call := range b.calls {
		isCopy := f.target != nil && call.Pos() > f.end && b.builtinOf(call) == "copy" && len(call.Args) == 2
		if isCopy && b.isSameVariable(unsliced(call.Args[0]), f.target) {
			origins = b.filled(origins, call, true)
		}
	}
	b.known[f] = origins
	return origins
}

// originsOf returns the origins of an expression, or of one result of a call. A constant has none.
func (b *body) originsOf(e ast.Expr, result int) []origin {
	if i := slices.IndexFunc(b.flows, func(f *flow) bool { return f.value == e && f.result == result && b.restored[f] }); i >= 0 {
		return b.originsOfFlow(b.flows[i])
	}
	if b.info.Types[e].Value != nil {
		return nil
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident, *ast.SelectorExpr, *ast.StarExpr, *ast.IndexExpr:
		return b.originsOfVariable(e)
	case *ast.SliceExpr:
		if e.Max != nil && textOf(e.Max) == "0" {
			return one(empty, e)
		}
		return b.originsOf(e.X, 0)
	case *ast.TypeAssertExpr:
		return b.originsOf(e.X, 0)
	case *ast.UnaryExpr:
		if e.Op == token.AND {
			return b.originsOf(e.X, 0)
		}
		return one(shared, e) // received from a channel
	case *ast.CompositeLit:
		return b.originsOfLiteral(e)
	case *ast.CallExpr:
		return distinct(b.originsOfCall(e, result))
	}
	return one(allocated, e) // such as a sum of strings
}

// originsOfVariable returns the origins of the assignments that may reach a variable, field or element.
func (b *body) originsOfVariable(e ast.Expr) (origins []origin) {
	for _, f := range slices.Backward(b.flows) {
		if f.target == nil || f.end > e.Pos() || !b.isSameVariable(f.target, e) {
			continue
		}
		origins = append(origins, b.originsOfFlow(f)...)
		if contains(f.block, e.Pos()) {
			return distinct(origins)
		}
	}
	return distinct(append(origins, b.originsAtEntry(e)...))
}

// originsAtEntry returns the origins of a variable, field or element that nothing is assigned to.
func (b *body) originsAtEntry(e ast.Expr) []origin {
	switch e := e.(type) {
	case *ast.StarExpr:
		return b.originsOf(e.X, 0)
	case *ast.IndexExpr:
		if isBytes(b.info.TypeOf(e.X)) { // as in &b[0]
			return b.originsOf(e.X, 0)
		}
		return within(b.originsOf(e.X, 0), "[]")
	case *ast.SelectorExpr:
		if field, ok := b.info.Uses[e.Sel].(*types.Var); ok && field.IsField() {
			return within(b.originsOf(e.X, 0), "."+e.Sel.Name)
		}
	case *ast.Ident:
		variable, isVariable := b.info.ObjectOf(e).(*types.Var)
		if !isVariable || variable.Kind() == types.ResultVar {
			return one(empty, e)
		}
		return []origin{{kind: shared, name: e.Name, parameter: slices.Index(b.parameters, types.Object(variable)) + 1}}
	}
	return one(shared, e)
}

// within returns the origins of a field or an element of something with the given origins.
func within(origins []origin, path string) (inner []origin) {
	for _, o := range origins {
		o.name += path
		o.path += path
		inner = append(inner, o)
	}
	return inner
}

func (b *body) isSameVariable(x, y ast.Expr) bool {
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		y, ok := ast.Unparen(y).(*ast.Ident)
		return ok && x.Name == y.Name && b.info.ObjectOf(x) == b.info.ObjectOf(y)
	case *ast.SelectorExpr:
		y, ok := ast.Unparen(y).(*ast.SelectorExpr)
		return ok && x.Sel.Name == y.Sel.Name && b.isSameVariable(x.X, y.X)
	case *ast.StarExpr:
		y, ok := ast.Unparen(y).(*ast.StarExpr)
		return ok && b.isSameVariable(x.X, y.X)
	}
	return false
}

// originsOfLiteral returns the origins of the byte slices in a composite literal, and else the literal.
func (b *body) originsOfLiteral(literal *ast.CompositeLit) (origins []origin) {
	for _, value := range literal.Elts {
		if pair, ok := value.(*ast.KeyValueExpr); ok {
			value = pair.Value
		}
		if isByteSlice(b.info.TypeOf(value)) {
			origins = append(origins, b.originsOf(value, 0)...)
		}
	}
	origins = slices.DeleteFunc(origins, func(o origin) bool { return o.kind == empty })
	if len(origins) == 0 {
		return one(allocated, literal)
	}
	return distinct(origins)
}

// filled returns the origins of a buffer after a call has copied its last argument into it.
func (b *body) filled(buffer []origin, call *ast.CallExpr, overwrites bool) (origins []origin) {
	from := call.Args[len(call.Args)-1]
	sources := b.originsOf(from, 0)
	for _, o := range buffer {
		switch {
		case len(sources) == 0: // a constant
		case o.kind == empty:
			o = origin{kind: copied, node: call}
		case o.isPrivate():
			o.kind = copied
		case overwrites:
			o.kind, o.node = refilled, call
		}
		if o.isCopy() && len(sources) > 0 {
			o = withSources(o, sources)
			o.copiesString = isString(b.info.TypeOf(from))
		}
		origins = append(origins, o)
	}
	return origins
}

// withSources adds to what a copy holds. New memory is named after that, so that it does not matter how
// the code makes the copy.
func withSources(o origin, sources []origin) origin {
	o.sources = distinct(slices.Concat(o.sources, sources))
	if o.kind == copied {
		o.name = "copy of " + o.sources[0].name
	}
	return o
}
