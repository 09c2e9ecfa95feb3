package change

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"unicode"
)

// This file chooses the line that stands for a removed copy. It is one that the diff shows, since a reviewer
// reads no other, and GitHub displays an annotation only there.

// lineFor returns the changed line from which a flow gets its value. Without one, it returns the place where
// the base had its copy, if that is known and has changed, and else the line of the flow.
func (x *comparison) lineFor(f *flow, lost ast.Node) int {
	for _, step := range x.after.stepsTo(f) {
		for line := x.lineOf(step.value.Pos()); line <= x.lineOf(step.value.End()); line++ {
			if !slices.Contains(x.keptLines(), line) {
				return line
			}
		}
	}
	if lost != nil {
		if line, isGone := x.placeOf(lost.Pos()); isGone {
			return line
		}
	}
	return x.lineOf(f.value.Pos())
}

// stepsTo returns a flow and the assignments of bytes or their holders that it depends on, the nearest first.
func (b *body) stepsTo(f *flow) []*flow {
	steps := []*flow{f}
	for i := 0; i < len(steps); i++ { // the list grows
		for _, earlier := range slices.Backward(b.flows) {
			if earlier.target == nil || earlier.value == nil || earlier.end > steps[i].value.Pos() || slices.Contains(steps, earlier) {
				continue
			}
			if t := b.typeOf(earlier); (isBytes(t) || holdsBytes(t)) && b.mentions(steps[i].value, earlier.target) {
				steps = append(steps, earlier)
			}
		}
	}
	return steps
}

func (b *body) mentions(e, variable ast.Expr) bool {
	for node := range ast.Preorder(e) {
		if part, ok := node.(ast.Expr); ok && b.isSameVariable(part, variable) {
			return true
		}
	}
	return false
}

// placeOf returns the line of the working tree for a position in the base's version of the function. If that
// line is gone, it is the first line of code from there on.
func (x *comparison) placeOf(at token.Pos) (line int, isGone bool) {
	kept := x.keptLines()
	index := x.lineOf(at) - x.lineOf(x.before.node.Pos())
	if index < 0 || index >= len(kept) {
		return 0, false
	}
	if kept[index] != 0 {
		return kept[index], false
	}
	first, lines := x.lineOf(x.after.node.Pos()), x.is.lines()
	line = max(slices.Max(kept[:index+1])+1, first)
	for line-first < len(lines) && !isCode(lines[line-first]) {
		line++
	}
	return min(line, first+len(lines)-1), true
}

func isCode(line string) bool {
	return strings.ContainsFunc(line, unicode.IsLetter) && !strings.HasPrefix(line, "//")
}

// indentedLines returns the lines of a function with no space but their indentation, which shows
// that a statement has moved out of a loop.
func (f *Function) indentedLines() (lines []string) {
	for line := range strings.Lines(f.text()) {
		indentation := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		lines = append(lines, indentation+squeezed(line))
	}
	return lines
}

// keptLines returns for each line of the base's version its number in the working tree, or 0 if it is gone.
// It finds a longest common subsequence, as diff does.
func (x *comparison) keptLines() []int {
	if x.lines != nil {
		return x.lines
	}
	was, is := x.was.indentedLines(), x.is.indentedLines()
	common := make([][]int32, len(was)+1) // how many lines was[i:] and is[j:] have in common
	for i := range common {
		common[i] = make([]int32, len(is)+1)
	}
	for i := range slices.Backward(was) {
		for j := range slices.Backward(is) {
			common[i][j] = max(common[i+1][j], common[i][j+1])
			if was[i] == is[j] {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	x.lines = make([]int, len(was))
	for i, j := 0, 0; i < len(was) && j < len(is); {
		switch {
		case was[i] == is[j]:
			x.lines[i] = x.lineOf(x.after.node.Pos()) + j
			i, j = i+1, j+1
		case common[i+1][j] >= common[i][j+1]:
			i++
		default:
			j++
		}
	}
	return x.lines
}

// lineOf returns the line of a position of either side.
func (x *comparison) lineOf(at token.Pos) int {
	return x.after.program.positions.PositionFor(at, false).Line
}

// distance returns how many lines lie between the place of a node of the base and a flow of the working tree.
func (x *comparison) distance(old ast.Node, f *flow) int {
	line, _ := x.placeOf(old.Pos())
	difference := line - x.lineOf(f.value.Pos())
	return max(difference, -difference)
}
