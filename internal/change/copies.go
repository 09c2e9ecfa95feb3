package change

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A Copy is a copy of bytes that the change removes, or a buffer that the base allocated for each use and
// that the change takes from memory that lives longer.
type Copy struct {
	Function *Function // of the working tree
	Line     int       // in its file, whatever //line directives say
	IsReuse  bool      // the base had a buffer of its own, and not necessarily a copy

	Values []Value // what now stands where the base had its own bytes
	Reason string  // a clause that says why there are none, or why some are missing

	IsUnshared bool // there are none, because the edit of the function involves no mutable bytes
}

// A Value is an expression, by its offsets in the text of a file.
type Value struct {
	Start, End int

	// If AssignedAt is not 0, the expression is a variable that gets one of several results of a call,
	// and this is the end of that statement.
	AssignedAt int
}

// RemovedCopies compares the two versions of each edited function. A copy is whatever the source of the
// called functions shows to be one.
//
// traced has the lines of the base through which the traces show fewer copies than before. A call that
// cannot be followed counts as a copy there, and a line that nothing accounts for becomes a Copy
// without values.
func (c *Change) RemovedCopies(traced []Line) (copies []Copy) {
	before, after := newPrograms(c)
	var all []*comparison
	for _, p := range c.Packages {
		comparisons := p.comparisons(before, after, traced)
		for _, x := range comparisons {
			copies = append(copies, x.removedCopies()...)
		}
		all = append(all, comparisons...)
	}
	return append(copies, unexplained(all, copies)...)
}

// comparisons pairs each edited function with its version in the base.
func (p *Package) comparisons(before, after *program, traced []Line) (comparisons []*comparison) {
	replaced, edited := p.Before.without(p.After), p.After.without(p.Before)
	if len(replaced) == 0 {
		return nil
	}
	var added []*body
	for _, f := range edited {
		if !slices.ContainsFunc(replaced, f.hasNameOf) {
			added = append(added, after.bodyOf(f))
		}
	}
	for _, is := range edited {
		was := predecessor(is, replaced, edited)
		if was == nil {
			continue
		}
		x := &comparison{was: was, is: is, before: before.bodyOf(was), after: after.bodyOf(is)}
		x.newFunctions = filter(added, func(f *body) bool { return f.node != x.after.node })
		x.helpers = x.after.reachedOf(x.newFunctions)
		x.traced = slices.DeleteFunc(slices.Clone(traced), func(l Line) bool { return was.textAt(l) == "" })
		x.before.isTraced = func(n ast.Node) bool { return slices.Contains(x.traced, before.lineOf(n.Pos())) }
		comparisons = append(comparisons, x)
	}
	for _, x := range comparisons {
		x.skipEditedCallees(comparisons)
	}
	return comparisons
}

func (p *program) lineOf(at token.Pos) Line {
	position := p.positions.Position(at)
	return Line{File: position.Filename, Number: position.Line}
}

// textAt returns a line of a function without its spaces, or "" if the line is elsewhere.
func (f *Function) textAt(l Line) string {
	for _, line := range LinesOf([]*Function{f}) {
		if line.Line == l {
			return squeezed(line.Text)
		}
	}
	return ""
}

func (f *Function) text() string {
	return string(f.File.Text[f.File.Offset(f.Node.Pos()):f.File.Offset(f.Node.End())])
}

// lines returns the lines of a function without their spaces.
func (f *Function) lines() (lines []string) {
	for line := range strings.Lines(f.text()) {
		lines = append(lines, squeezed(line))
	}
	return lines
}

// hasNameOf ignores whether a receiver is a pointer, because a type cannot have both methods.
func (f *Function) hasNameOf(other *Function) bool {
	plain := strings.NewReplacer("(*", "", ")", "")
	return plain.Replace(f.Name) == plain.Replace(other.Name)
}

// predecessor returns the base's version of a function, or nil. For a new name, that is the removed function
// that has most of its lines, if it has at least half.
func predecessor(f *Function, replaced, edited []*Function) (best *Function) {
	if i := slices.IndexFunc(replaced, func(old *Function) bool { return old.hasNameOf(f) }); i >= 0 {
		return replaced[i]
	}
	const shortest = len("return") + 1 // shorter lines are in any function
	lines := slices.DeleteFunc(f.lines()[1:], func(line string) bool { return len(line) < shortest })
	most := 0
	for _, old := range replaced {
		if slices.ContainsFunc(edited, old.hasNameOf) {
			continue
		}
		oldLines := old.lines()
		common := len(slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !slices.Contains(oldLines, line) }))
		if common > most && 2*common >= len(lines) {
			best, most = old, common
		}
	}
	return best
}

// skipEditedCallees keeps a copy that another edited function has lost from counting again in this caller.
func (x *comparison) skipEditedCallees(all []*comparison) {
	var opaque []token.Pos
	for _, callee := range all {
		if x.before.callsFunction(callee.before) && x.after.callsFunction(callee.after) {
			opaque = append(opaque, callee.before.namePosition(), callee.after.namePosition())
		}
	}
	x.before.isOpaque = func(f *types.Func) bool { return slices.Contains(opaque, f.Pos()) }
	x.after.isOpaque = x.before.isOpaque
}

func (b *body) namePosition() token.Pos {
	if d, ok := b.node.(*ast.FuncDecl); ok {
		return d.Name.Pos()
	}
	return b.node.Pos()
}

// reachedOf returns the given functions that b calls transitively, following only calls among them.
func (b *body) reachedOf(functions []*body) []*body {
	reached := []*body{b}
	for i := 0; i < len(reached); i++ { // the list grows
		for _, f := range functions {
			if !slices.Contains(reached, f) && reached[i].callsFunction(f) {
				reached = append(reached, f)
			}
		}
	}
	return reached[1:]
}

func (b *body) callsFunction(callee *body) bool {
	return slices.ContainsFunc(b.calls, func(call *ast.CallExpr) bool { return b.isCallOf(call, callee) })
}

func (b *body) isCallOf(call *ast.CallExpr, callee *body) bool {
	named := b.calleeOf(call)
	return named != nil && named.Pos() == callee.namePosition()
}
