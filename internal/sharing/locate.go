package sharing

import (
	"go/ast"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file walks from the sink of a flow back to its bytes, to find the line of a finding and the expression
// at which a copy can be put back. In debug mode, the builder adds a mention, an [ssa.DebugRef], after each
// expression and each assignment.

func (x *comparison) findingOf(m match) Finding {
	steps := x.after.steps(m.flow)
	f := x.after.describe(m.flow)
	f.Function, f.Line = x.After, x.lineOf(steps)
	if m.replacesOwnBytes {
		f.Values, f.IsReuse = x.valueOf(m, steps), !x.wasCopied(m.flow)
	}
	switch {
	case len(f.Values) == 0:
	case m.kind() == argument:
		f.Review, f.CallEnds = UnlessOnlyRead, x.after.endOfStatement(m.at())
	case m.hasOtherHolder:
		f.addValues(x.valuesOfOtherHolders(m.flow), false)
	}
	return f
}

// wasCopied reports whether the base copied the bytes of a flow.
func (x *comparison) wasCopied(w flow) bool {
	if w.bytes().kind == own { // all such buffers have one origin, so an unrelated copy must not count
		return x.fell(fact{private, aCopy})
	}
	return x.before.tally[fact{w.origin, aCopy}] > 0
}

// isOnNewLine reports whether the bytes of a flow pass through a line that the change adds.
func (x *comparison) isOnNewLine(w flow) bool {
	return slices.ContainsFunc(x.after.steps(w), func(step ssa.Instruction) bool {
		line := x.after.lineOf(step)
		return line != 0 && x.IsNew(line)
	})
}

// lineOf returns the first new line among some steps, or else the edit that is nearest to the first of them.
func (x *comparison) lineOf(steps []ssa.Instruction) int {
	sink := 0
	for _, step := range steps {
		line := x.after.lineOf(step)
		if line != 0 && x.IsNew(line) {
			return line
		}
		if sink == 0 {
			sink = line
		}
	}
	if sink == 0 {
		_, sink = x.After.Lines()
	}
	return x.NearestEdit(sink)
}

// valueOf returns the expression at which a copy gives the sink private bytes again, if there is one.
func (x *comparison) valueOf(m match, steps []ssa.Instruction) []Value {
	var nearest []Value
	for _, step := range steps {
		mention, ok := step.(*ssa.DebugRef)
		if !ok || !slices.Contains(m.graph.of(mention.X), m.bytes()) {
			continue
		}
		value, ok := x.after.valueAt(mention)
		if !ok {
			continue
		}
		found, isOnNewLine := []Value{value}, x.IsNew(x.after.lineOf(mention))
		switch {
		case m.kind() == stale: // the copy must be made before the refill
			if m.graph.dominates(mention, m.cause) {
				return found
			}
		case m.kind() == written: // a copy at the write itself would hide it from the rest of the function
			if isOnNewLine {
				return found
			}
		case m.rule == ownRule || m.kind() == argument: // the buffer has been filled by then, and only the sink gets it
			return found
		case isOnNewLine: // the base had its copy here
			return found
		case nearest == nil:
			nearest = found
		}
	}
	return nearest
}

// valueAt returns a mention as an expression that a call can be put around, if it is one.
func (v *version) valueAt(mention *ssa.DebugRef) (_ Value, ok bool) {
	canBeCopied := isByteSlice(mention.X.Type()) || isString(mention.X.Type())
	if mention.IsAddr || v.isFieldName(mention) || !canBeCopied {
		return Value{}, false
	}
	value, ok := v.span(mention.Expr)
	source, isTarget := v.sourceOf(mention.Expr)
	if !ok || !isTarget {
		return value, ok
	}
	// In line, err := r.ReadSlice('\n'), no expression is the slice, but another statement can follow.
	statement, isAssignment := v.parent(mention.Expr).(*ast.AssignStmt)
	_, isVariable := mention.Expr.(*ast.Ident)
	if source != nil || !isAssignment || !isVariable || v.statementsAround(statement) == nil {
		return Value{}, false
	}
	whole, ok := v.span(statement)
	value.AssignedAt = whole.End
	return value, ok
}

// sourceOf reports whether an expression is assigned to. source is what it gets, if that is one expression.
func (v *version) sourceOf(e ast.Expr) (source ast.Expr, isTarget bool) {
	var targets, sources []ast.Expr
	switch parent := v.parent(e).(type) {
	case *ast.AssignStmt:
		targets, sources = parent.Lhs, parent.Rhs
	case *ast.ValueSpec:
		for _, name := range parent.Names {
			targets = append(targets, name)
		}
		sources = parent.Values
	case *ast.RangeStmt:
		targets = []ast.Expr{parent.Key, parent.Value}
	}
	i := slices.IndexFunc(targets, func(target ast.Expr) bool { return ast.Unparen(target) == e })
	if i >= 0 && len(targets) == len(sources) {
		source = ast.Unparen(sources[i])
	}
	return source, i >= 0
}

// endOfStatement returns the offset after the statement with an instruction, if another can be put there.
func (v *version) endOfStatement(i ssa.Instruction) []int {
	var statement ast.Node
	for n := range ast.Preorder(v.node) {
		if _, isStatement := n.(ast.Stmt); isStatement && contains(n, i.Pos()) && v.statementsAround(n) != nil {
			statement = n
		}
	}
	list := v.statementsAround(statement)
	switch s := statement.(type) {
	case nil, *ast.ReturnStmt, *ast.DeferStmt, *ast.GoStmt:
		return nil
	case *ast.AssignStmt, *ast.DeclStmt, *ast.SendStmt:
	case *ast.ExprStmt:
		if call, ok := s.X.(*ast.CallExpr); ok && call.Lparen != i.Pos() && s == list[len(list)-1] { // it may be panic(f(b))
			return nil
		}
	case *ast.IfStmt:
		if s.Else != nil && s == list[len(list)-1] {
			return nil
		}
	default: // the compiler may need it to be the last one
		if s == list[len(list)-1] {
			return nil
		}
	}
	if span, ok := v.span(statement); ok {
		return []int{span.End}
	}
	return nil
}

// steps returns the instructions and mentions that bring the bytes of a flow to its sink, the last one first.
func (v *version) steps(w flow) (steps []ssa.Instruction) {
	add := func(i ssa.Instruction) {
		if !slices.Contains(steps, i) {
			steps = append(steps, i)
		}
	}
	for _, e := range slices.Backward(w.path) {
		add(e.at)
	}
	for i := 0; i < len(steps); i++ { // the list grows
		step := steps[i]
		for _, operand := range w.operandsOnPath(step) {
			for _, mention := range v.mentionsFor(w.graph, operand, step) {
				add(mention)
			}
			if definition, ok := operand.(ssa.Instruction); ok {
				add(definition)
			}
			// The bytes may have passed through a variable in memory.
			for _, holder := range w.graph.of(operand) {
				for _, e := range holder.edgesTo(w.bytes()) {
					if holder.kind == own && w.graph.dominates(e.at, step) {
						add(e.at)
					}
				}
			}
		}
	}
	return steps
}

// operandsOnPath returns the operands of a step that lead to the bytes of a flow.
func (w flow) operandsOnPath(step ssa.Instruction) (values []ssa.Value) {
	leadsToBytes := func(p *place) bool {
		isOnPath := slices.ContainsFunc(w.path, func(e *edge) bool { return e.to == p })
		isNewHolder := p.kind == own && len(p.edgesTo(w.bytes())) > 0
		return isOnPath || w.bytes().isWithin(p) || isNewHolder
	}
	operands := step.Operands(nil)
	switch step := step.(type) {
	case *ssa.DebugRef:
		return nil
	case *ssa.Extract:
		return []ssa.Value{step.Tuple}
	case *ssa.Store: // in r.b = r.b[:n], the address is not where the bytes come from
		if w.kind() != written {
			operands = operands[1:]
		}
	case *ssa.Return:
		if w.kind() == result {
			operands = operands[w.destination().index:][:1]
		}
	}
	for _, operand := range operands {
		if v := *operand; v != nil && v.Referrers() != nil && slices.ContainsFunc(w.graph.of(v), leadsToBytes) {
			values = append(values, v)
		}
	}
	if w.kind() == argument { // in XORKeyStream(b, b), the source comes last
		slices.Reverse(values)
	}
	return values
}

// mentionsFor returns the mention of a value that an instruction uses, and those that it goes back to through
// variables. For the send, these are c, c and b:
//
//	c := b
//	log(b)
//	out <- c
func (v *version) mentionsFor(g *graph, value ssa.Value, user ssa.Instruction) (chain []*ssa.DebugRef) {
	next := g.lastMention(value, user, func(m *ssa.DebugRef) bool { return !v.isFieldName(m) && !v.isConsumed(g, m, user) })
	for next != nil {
		current := next
		chain = append(chain, current)
		source, isTarget := v.sourceOf(current.Expr)
		next = g.lastMention(value, current, func(m *ssa.DebugRef) bool {
			if isTarget {
				return m.Expr == source
			}
			_, assigns := v.sourceOf(m.Expr)
			return assigns && current.Object() != nil && m.Object() == current.Object()
		})
	}
	return chain
}

// lastMention returns the latest mention of a value that has run before an instruction and satisfies a
// condition, or nil.
func (g *graph) lastMention(value ssa.Value, before ssa.Instruction, accept func(*ssa.DebugRef) bool) (last *ssa.DebugRef) {
	if value.Referrers() == nil {
		return nil
	}
	for _, user := range *value.Referrers() {
		m, ok := user.(*ssa.DebugRef)
		if ok && m.Parent() == g.code && g.dominates(m, before) && (last == nil || g.dominates(last, m)) && accept(m) {
			last = m
		}
	}
	return last
}

// isFieldName reports whether a mention is the body of f.body, which has a mention of its own.
func (v *version) isFieldName(mention *ssa.DebugRef) bool {
	selector, ok := v.parents[mention.Expr].(*ast.SelectorExpr)
	return ok && selector.Sel == mention.Expr
}

// isConsumed reports whether a mention is the operand of an expression that has been evaluated before an
// instruction. In return b, len(b), the second b is not the one that is returned.
func (v *version) isConsumed(g *graph, mention *ssa.DebugRef, user ssa.Instruction) bool {
	parent := v.parent(mention.Expr)
	switch parent.(type) {
	case *ast.CallExpr, *ast.SliceExpr, *ast.IndexExpr, *ast.BinaryExpr:
		return slices.ContainsFunc(g.mentions(), func(m *ssa.DebugRef) bool { return m.Expr == parent && g.dominates(m, user) })
	}
	return false
}

// mentions returns all mentions of a function.
func (g *graph) mentions() []*ssa.DebugRef {
	if g.allMentions != nil {
		return g.allMentions
	}
	for _, b := range g.code.Blocks {
		for _, i := range b.Instrs {
			if m, ok := i.(*ssa.DebugRef); ok {
				g.allMentions = append(g.allMentions, m)
			}
		}
	}
	return g.allMentions
}
