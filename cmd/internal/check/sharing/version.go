package sharing

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"

	"golang.org/x/tools/go/ssa"

	"github.com/msgpath/msgpath/cmd/internal/check/change"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

// A version is an edited function as it is on one side of the change: in the base or in the working tree.
type version struct {
	program  *program
	unit     *unit
	function *change.Function // nil if this side does not have the function

	node     ast.Node              // the function's declaration, in the syntax tree that the SSA builder uses
	parents  map[ast.Node]ast.Node // the parent of each node within node
	ssaFuncs []*ssa.Function       // the function, and all function literals in it

	// These fields are set by computeFlows.
	graphs []*graph // graphs[i] belongs to ssaFuncs[i]
	flows  []flow
	tally  tally
}

// versionOf builds the SSA code of f, a function of the tree t. If f is nil, it returns a version without code.
func (p *program) versionOf(ctx context.Context, t *gotree.Tree, f *change.Function) (*version, error) {
	v := &version{program: p, function: f, parents: make(map[ast.Node]ast.Node)}
	if f == nil {
		return v, nil
	}
	v.unit = p.load(ctx, t, f.Package.ImportPath)
	if v.unit == nil {
		return nil, errors.New("its package cannot be loaded")
	}
	p.build(v.unit.ssa)
	v.node = v.findDeclaration()
	switch node := v.node.(type) {
	case *ast.FuncDecl:
		if err := p.droppedBodies[node.Name.Pos()]; err != nil {
			return nil, err
		}
		if object, ok := v.unit.info.Defs[node.Name].(*types.Func); ok {
			v.addSSAFunc(p.ssa.FuncValue(object))
		}
	case *ast.ValueSpec:
		for _, literal := range v.unit.ssa.Func("init").AnonFuncs {
			if contains(node, literal.Pos()) {
				v.addSSAFunc(literal)
			}
		}
	}
	if len(v.ssaFuncs) == 0 {
		return nil, cmp.Or(v.unit.err, errors.New("the builder has made no code for it"))
	}
	ast.PreorderStack(v.node, nil, func(n ast.Node, ancestors []ast.Node) bool {
		if len(ancestors) > 0 {
			v.parents[n] = ancestors[len(ancestors)-1]
		}
		return true
	})
	return v, nil
}

// findDeclaration returns the declaration of v.function in the syntax trees of v.unit, or nil.
func (v *version) findDeclaration() (found ast.Node) {
	file := v.function.File
	first, _ := v.function.Lines()
	for _, syntax := range v.unit.files {
		ast.Inspect(syntax, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.FuncDecl, *ast.ValueSpec:
				at := v.program.position(n.Pos())
				isOnLine := at.Line == first && filepath.Base(at.Filename) == filepath.Base(file.Name)
				if isOnLine && (found == nil || v.offset(n.Pos()) == file.Offset(v.function.Node.Pos())) {
					found = n
				}
				return false
			}
			return true
		})
	}
	return found
}

func (v *version) addSSAFunc(fn *ssa.Function) {
	if fn == nil || fn.Blocks == nil {
		return
	}
	v.ssaFuncs = append(v.ssaFuncs, fn)
	for _, literal := range fn.AnonFuncs {
		v.addSSAFunc(literal)
	}
}

// computeFlows sets graphs, flows and tally.
func (v *version) computeFlows() {
	v.program.currentUnit = v.unit
	for _, fn := range v.ssaFuncs {
		g := v.program.graphOf(fn)
		v.graphs = append(v.graphs, g)
		v.flows = append(v.flows, g.flows()...)
	}
	v.tally = tallyOf(v.flows)
}

// line returns the line of a position in the function's file, or 0 if it is outside of the function.
func (v *version) line(at token.Pos) int {
	if !contains(v.node, at) {
		return 0
	}
	first, last := v.function.Lines()
	return min(max(v.program.position(at).Line, first), last) // code that cgo adds has no lines of its own
}

// lineOf returns the line of an instruction, or 0 if it has none.
func (v *version) lineOf(i ssa.Instruction) int {
	if closure, ok := i.(*ssa.MakeClosure); ok && closure.Fn.Parent() != nil {
		return v.line(closure.Fn.Pos())
	}
	return v.line(i.Pos())
}

// offset returns the index of a position in the text of the function's file.
func (v *version) offset(at token.Pos) int {
	position := v.program.position(at)
	if !v.program.isFromCgo(at) {
		return position.Offset
	}
	start := 0
	lineNumber := 1
	for line := range bytes.Lines(v.function.File.Text) {
		if lineNumber == position.Line {
			break
		}
		start += len(line)
		lineNumber++
	}
	return start + position.Column - 1
}

// span returns the range of byte offsets that n covers in the function's file. ok is false if cgo has added n.
func (v *version) span(n ast.Node) (_ Value, ok bool) {
	span := Value{Start: v.offset(n.Pos()), End: v.offset(n.End())}
	file := v.function.File
	if !v.program.isFromCgo(n.Pos()) {
		return span, true
	}
	for original := range ast.Preorder(v.function.Node) {
		isSameKind := reflect.TypeOf(original) == reflect.TypeOf(n)
		if isSameKind && file.Offset(original.Pos()) == span.Start && file.Offset(original.End()) == span.End {
			return span, true
		}
	}
	return Value{}, false
}

// parent returns the parent of n, skipping parentheses.
func (v *version) parent(n ast.Node) ast.Node {
	for {
		n = v.parents[n]
		if _, isParen := n.(*ast.ParenExpr); !isParen {
			return n
		}
	}
}

// enclosingStatements returns the list of statements of which n is an element, or nil if n is in no such list.
func (v *version) enclosingStatements(n ast.Node) []ast.Stmt {
	switch n.(type) {
	case *ast.CaseClause, *ast.CommClause:
		return nil
	}
	switch parent := v.parents[n].(type) {
	case *ast.BlockStmt:
		return parent.List
	case *ast.CaseClause:
		return parent.Body
	case *ast.CommClause:
		if parent.Comm != n {
			return parent.Body
		}
	}
	return nil
}
