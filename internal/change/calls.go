package change

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file finds the origins of the result of a call. It reads the called function, in whichever module
// that is, so no name decides what counts as a copy.

func (b *body) originsOfCall(call *ast.CallExpr, result int) []origin {
	if b.info.Types[call.Fun].IsType() && len(call.Args) == 1 {
		return b.originsOfConversion(call)
	}
	if builtin := b.builtinOf(call); builtin != "" && len(call.Args) > 0 {
		return b.originsOfBuiltin(builtin, call)
	}
	callee, _ := b.calleeOf(call).(*types.Func)
	if callee != nil && callee.FullName() == "(*sync.Pool).Get" {
		return one(shared, call)
	}
	if callee != nil && !b.isOpaque(callee) {
		if results := b.program.resultsOf(callee); result < len(results) {
			return b.atCall(results[result], call)
		}
	}
	o := origin{kind: unknown, name: textOf(call), node: call}
	for _, argument := range b.argumentsOf(call) {
		if isBytes(b.info.TypeOf(argument)) {
			o.sources = append(o.sources, b.originsOf(argument, 0)...)
		}
	}
	if len(o.sources) > 0 && b.isTraced(call) {
		o.kind = copied
	}
	return []origin{o}
}

func (b *body) originsOfConversion(call *ast.CallExpr) []origin {
	from, to := b.info.TypeOf(call.Args[0]), b.info.TypeOf(call)
	origins := b.originsOf(call.Args[0], 0)
	switch {
	case isUnsafePointer(to):
		return cast(origins)
	case b.info.Types[call.Args[0]].IsNil() || isString(from) == isString(to):
		return origins
	case !isBytes(from) || !isBytes(to) || len(origins) == 0:
		return one(allocated, call)
	}
	return b.filled(one(empty, call), call, false)
}

func (b *body) originsOfBuiltin(name string, call *ast.CallExpr) []origin {
	switch name {
	case "String", "StringData", "Slice", "SliceData", "Add": // of package unsafe
		return cast(b.originsOf(call.Args[0], 0))
	case "append":
		origins := slices.Clone(b.originsOf(call.Args[0], 0))
		if call.Ellipsis.IsValid() {
			slice, isSlice := ast.Unparen(call.Args[0]).(*ast.SliceExpr)
			origins = b.filled(origins, call, isSlice && slice.High != nil && textOf(slice.High) == "0")
		}
		for i, o := range origins {
			if o.kind == empty {
				origins[i] = one(allocated, call)[0]
			}
		}
		return origins
	}
	return one(allocated, call)
}

func isUnsafePointer(t types.Type) bool { return t == types.Typ[types.UnsafePointer] }

func cast(origins []origin) []origin {
	origins = slices.Clone(origins)
	for i := range origins {
		origins[i].isCast = true
	}
	return origins
}

// argumentsOf returns the arguments of a call, with the receiver first.
func (b *body) argumentsOf(call *ast.CallExpr) []ast.Expr {
	callee, isFunction := b.calleeOf(call).(*types.Func)
	selector, isSelector := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if isFunction && isSelector && callee.Signature().Recv() != nil && !b.info.Types[selector.X].IsType() {
		return slices.Concat([]ast.Expr{selector.X}, call.Args)
	}
	return call.Args
}

// atCall translates the origins of a function's result into the terms of its caller.
func (b *body) atCall(results []origin, call *ast.CallExpr) (origins []origin) {
	arguments := b.argumentsOf(call)
	passed := func(o origin) []origin {
		if o.parameter == 0 || o.parameter > len(arguments) {
			return nil
		}
		return b.originsOf(arguments[o.parameter-1], 0)
	}
	for _, o := range results {
		var found, sources []origin
		for _, source := range o.sources {
			sources = append(sources, passed(source)...)
		}
		switch {
		case o.kind == copied && len(sources) > 0:
			found = []origin{withSources(origin{kind: copied, node: call, copiesString: o.copiesString}, sources)}
		case o.isPrivate():
			found = one(allocated, call)
		case o.parameter > 0:
			found = passed(o)
			if o.path != "" { // the name stays, so that Bytes returns what String copies
				found = slices.Clone(found)
				for i := range found {
					found[i].path += o.path
				}
			}
		default:
			found = []origin{{kind: o.kind, name: textOf(call), node: call, sources: sources}}
		}
		if o.isCast && !b.program.isStandard(b.calleeOf(call)) { // its strings never change
			found = cast(found)
		}
		origins = append(origins, found...)
	}
	return origins
}

// resultsOf returns the origins of each result of a function. It returns nil for one without source, and
// for a recursive call.
func (p *program) resultsOf(f *types.Func) [][]origin {
	d, info := p.declarationOf(f)
	if d == nil {
		return nil
	}
	if results, ok := p.results[d]; ok {
		return results
	}
	p.results[d] = nil
	b := newBody(p, info, d)
	results := make([][]origin, d.Type.Results.NumFields())
	for _, f := range b.flows {
		index := b.resultIndex(f, d)
		if index >= 0 && index < len(results) {
			results[index] = distinct(append(results[index], b.originsOfFlow(f)...))
		}
	}
	if b.isCast(f.Signature()) && !slices.ContainsFunc(results[0], origin.isCopy) {
		results[0] = []origin{{kind: shared, parameter: 1, isCast: true}}
	}
	p.results[d] = results
	return results
}

// bodyOfCallee returns the function that a call names, or nil if it has no source.
func (b *body) bodyOfCallee(call *ast.CallExpr) *body {
	if callee, ok := b.calleeOf(call).(*types.Func); ok {
		if d, info := b.program.declarationOf(callee); d != nil {
			if b.program.callees[d] == nil {
				b.program.callees[d] = newBody(b.program, info, d)
			}
			return b.program.callees[d]
		}
	}
	return nil
}

// resultIndex returns which result of a function a flow returns or assigns, or -1.
func (b *body) resultIndex(f *flow, d *ast.FuncDecl) int {
	if f.sink.kind == toResult && f.inOuter {
		return f.sink.index
	}
	if name, ok := f.target.(*ast.Ident); ok && d.Type.Results != nil {
		index := 0
		for _, field := range d.Type.Results.List {
			for _, result := range field.Names {
				if b.info.Defs[result] == b.info.ObjectOf(name) {
					return index
				}
				index++
			}
		}
	}
	return -1
}

// isCast reports whether a function turns a slice into a string, or the reverse, with unsafe pointers.
// The old way of doing that, with reflect.SliceHeader, cannot be followed.
func (b *body) isCast(s *types.Signature) bool {
	if s.Recv() != nil || s.Params().Len() != 1 || s.Results().Len() != 1 {
		return false
	}
	usesUnsafe := slices.ContainsFunc(b.calls, func(call *ast.CallExpr) bool { return isUnsafePointer(b.info.TypeOf(call)) })
	return usesUnsafe && isBytes(s.Params().At(0).Type()) && isBytes(s.Results().At(0).Type())
}

// countCopies returns the number of calls that copy bytes.
func (b *body) countCopies() int { return len(filter(b.calls, b.isCopyCall)) }

// isCopyCall reports whether a call copies bytes into a buffer, or returns a copy of those that it is given.
func (b *body) isCopyCall(call *ast.CallExpr) bool {
	if builtin := b.builtinOf(call); builtin == "copy" || builtin == "append" && call.Ellipsis.IsValid() {
		return isBytes(b.info.TypeOf(call.Args[0]))
	}
	isOwnCopy := func(o origin) bool { return o.kind == copied && o.node == call }
	return isBytes(b.typeOf(&flow{value: call})) && slices.ContainsFunc(b.originsOf(call, 0), isOwnCopy)
}
