package sharing

import (
	"go/ast"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// This file finds the line of a finding, and the expression at which package alias can put a removed copy back. To do
// so, it follows the bytes backward, from where they end up to where they came from.
//
// A flow is such a path of some bytes, and its sink is where they end up, such as a result. The steps of a flow are the
// instructions along the path. A mention is an [ssa.DebugRef], which ties a value to an expression in the source. In
// debug mode, the SSA builder adds one after each expression and each assignment.

func (x *comparison) findingOf(m match) Finding {
	steps := x.after.stepsOf(m.flow)
	f := x.after.describe(m.flow)
	f.Function = x.After
	f.Line = x.findingLine(steps)
	if m.replacesPrivateBytes {
		f.Values = x.valuesToCopy(m, steps)
		f.IsReuse = !x.wasCopied(m.flow)
	}
	switch {
	case len(f.Values) == 0:
	case m.kind() == argument:
		f.Review = UnlessOnlyRead
		f.CallEnds = x.after.endOfStatement(m.at())
	case m.hasOtherHolder:
		f.addValues(x.valuesOfOtherHolders(m.flow), false)
	}
	return f
}

// wasCopied reports whether the base copied the bytes of a flow.
func (x *comparison) wasCopied(w flow) bool {
	// All bytes that the function allocates have the same origin, so the counts do not show which of them the base
	// copied. For such bytes, require that the change has removed a copy.
	if w.bytes().kind == allocated {
		return x.countFell(fact{private, copySink})
	}
	return x.before.tally[fact{w.origin, copySink}] > 0
}

// isOnNewLine reports whether the bytes of a flow pass through a line that the change adds.
func (x *comparison) isOnNewLine(w flow) bool {
	return slices.ContainsFunc(x.after.stepsOf(w), func(step ssa.Instruction) bool {
		line := x.after.lineOf(step)
		return line != 0 && x.IsNew(line)
	})
}

// findingLine returns the line of the first of steps that is on a line that the change adds. If there is none, it
// returns the edited line that is nearest to the first step.
func (x *comparison) findingLine(steps []ssa.Instruction) int {
	sinkLine := 0
	for _, step := range steps {
		line := x.after.lineOf(step)
		if line != 0 && x.IsNew(line) {
			return line
		}
		if sinkLine == 0 {
			sinkLine = line
		}
	}
	if sinkLine == 0 {
		_, sinkLine = x.After.Lines()
	}
	return x.NearestEdit(sinkLine)
}

// valuesToCopy returns the expression to copy so that the sink of m has its own bytes again, or nil if there is none.
func (x *comparison) valuesToCopy(m match, steps []ssa.Instruction) []Value {
	var nearest []Value
	for _, step := range steps {
		mention, ok := step.(*ssa.DebugRef)
		if !ok || !slices.Contains(m.graph.pointsTo(mention.X), m.bytes()) {
			continue
		}
		value, ok := x.after.copyableValue(mention)
		if !ok {
			continue
		}
		found := []Value{value}
		isOnNewLine := x.IsNew(x.after.lineOf(mention))
		switch {
		case m.kind() == stale: // the copy must be made before the refill
			isInEarlierIteration := isLent(m.bytes()) && !m.graph.dominates(mention, m.at())
			if m.graph.dominates(mention, m.cause) || isInEarlierIteration {
				return found
			}
		case m.kind() == written: // with a copy at the write itself, later code would not see the write
			if isOnNewLine {
				return found
			}
		case m.rule == ownRule || m.kind() == argument:
			// Copy nearest to the sink. The buffer has been filled by then, and only the sink gets the copy.
			return found
		case isOnNewLine: // the base had its copy here
			return found
		case nearest == nil:
			nearest = found
		}
	}
	return nearest
}

// copyableValue returns the expression of mention, if package alias can insert a copy of the bytes there. Package alias
// wraps the expression in a call or, if the expression is an assigned variable, adds a statement after the assignment.
func (v *version) copyableValue(mention *ssa.DebugRef) (_ Value, ok bool) {
	t := mention.X.Type()
	canBeCopied := isByteSlice(t) || isString(t) || isNamed(t, "encoding/xml", "Token")
	if mention.IsAddr || v.isFieldName(mention) || !canBeCopied {
		return Value{}, false
	}
	value, ok := v.span(mention.Expr)
	source, isTarget := v.assignedValue(mention.Expr)
	if !ok || !isTarget {
		return value, ok
	}
	// In line, err := r.ReadSlice('\n'), the call has two results and cannot be wrapped, so line is copied afterwards.
	statement, isAssignment := v.parent(mention.Expr).(*ast.AssignStmt)
	_, isVariable := mention.Expr.(*ast.Ident)
	if source != nil || !isAssignment || !isVariable || v.enclosingStatements(statement) == nil {
		return Value{}, false
	}
	whole, ok := v.span(statement)
	value.AssignedAt = whole.End
	return value, ok
}

// assignedValue returns the expression that is assigned to e, or nil if e has no single one. isTarget reports
// whether e is assigned to at all.
func (v *version) assignedValue(e ast.Expr) (source ast.Expr, isTarget bool) {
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

// endOfStatement returns a slice of one element: the offset after the statement that contains i. It returns nil if no
// other statement can be inserted there.
func (v *version) endOfStatement(i ssa.Instruction) []int {
	var statement ast.Node
	for n := range ast.Preorder(v.node) {
		if _, isStatement := n.(ast.Stmt); isStatement && contains(n, i.Pos()) && v.enclosingStatements(n) != nil {
			statement = n
		}
	}
	list := v.enclosingStatements(statement)
	switch s := statement.(type) {
	case nil, *ast.ReturnStmt, *ast.DeferStmt, *ast.GoStmt:
		return nil
	case *ast.AssignStmt, *ast.DeclStmt, *ast.SendStmt:
	case *ast.ExprStmt:
		// The statement may be panic(f(b)), which must remain the last statement of its block.
		if call, ok := s.X.(*ast.CallExpr); ok && call.Lparen != i.Pos() && s == list[len(list)-1] {
			return nil
		}
	case *ast.IfStmt:
		if s.Else != nil && s == list[len(list)-1] {
			return nil
		}
	default: // it may be a terminating statement, which must stay last
		if s == list[len(list)-1] {
			return nil
		}
	}
	if span, ok := v.span(statement); ok {
		return []int{span.End}
	}
	return nil
}

// stepsOf returns the instructions and mentions that bring the bytes of w to its sink. It starts with the instructions
// of w.path, from the last edge to the first. After those come the earlier instructions that supply their operands.
func (v *version) stepsOf(w flow) (steps []ssa.Instruction) {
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
			for _, holder := range w.graph.pointsTo(operand) {
				for _, e := range holder.edgesTo(w.bytes()) {
					if holder.kind == allocated && w.graph.dominates(e.at, step) {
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
		isNewHolder := p.kind == allocated && len(p.edgesTo(w.bytes())) > 0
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
		if v := *operand; v != nil && v.Referrers() != nil && slices.ContainsFunc(w.graph.pointsTo(v), leadsToBytes) {
			values = append(values, v)
		}
	}
	if w.kind() == argument { // prefer the last argument: in XORKeyStream(b, b), that is the source
		slices.Reverse(values)
	}
	return values
}

// mentionsFor returns the mention of value that the instruction user reads. It then follows assignments backward, and
// appends the mentions in them. For the send below, it returns the c in the send, then the c and the b in c := b:
//
//	c := b
//	log(b)
//	out <- c
func (v *version) mentionsFor(g *graph, value ssa.Value, user ssa.Instruction) (chain []*ssa.DebugRef) {
	next := g.lastMention(value, user, func(m *ssa.DebugRef) bool { return !v.isFieldName(m) && !v.isUsedByEarlierExpr(g, m, user) })
	for next != nil {
		current := next
		chain = append(chain, current)
		source, isTarget := v.assignedValue(current.Expr)
		next = g.lastMention(value, current, func(m *ssa.DebugRef) bool {
			if isTarget {
				return m.Expr == source
			}
			_, assigns := v.assignedValue(m.Expr)
			return assigns && current.Object() != nil && m.Object() == current.Object()
		})
	}
	return chain
}

// lastMention returns the latest mention of value for which accept is true, or nil. It considers only the mentions
// that dominate before, which means that they run on every path to that instruction.
func (g *graph) lastMention(value ssa.Value, before ssa.Instruction, accept func(*ssa.DebugRef) bool) (last *ssa.DebugRef) {
	if value.Referrers() == nil {
		return nil
	}
	for _, user := range *value.Referrers() {
		m, ok := user.(*ssa.DebugRef)
		if ok && m.Parent() == g.fn && g.dominates(m, before) && (last == nil || g.dominates(last, m)) && accept(m) {
			last = m
		}
	}
	return last
}

// isFieldName reports whether a mention is the name after the dot in a selector such as f.body. The whole selector
// has a mention of its own.
func (v *version) isFieldName(mention *ssa.DebugRef) bool {
	selector, ok := v.parents[mention.Expr].(*ast.SelectorExpr)
	return ok && selector.Sel == mention.Expr
}

// isUsedByEarlierExpr reports whether mention is an operand of an expression that is evaluated before the instruction
// user. For example, in "return b, len(b)" the second b is an operand of len, so it is not the b that is returned.
func (v *version) isUsedByEarlierExpr(g *graph, mention *ssa.DebugRef, user ssa.Instruction) bool {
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
	for _, b := range g.fn.Blocks {
		for _, i := range b.Instrs {
			if m, ok := i.(*ssa.DebugRef); ok {
				g.allMentions = append(g.allMentions, m)
			}
		}
	}
	return g.allMentions
}
