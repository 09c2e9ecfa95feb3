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

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/gotree"
)

// A version is one side of an edited function.
type version struct {
	program  *program
	unit     *unit
	function *change.Function // nil if this side does not have the function

	node    ast.Node              // the function's declaration, in the syntax tree that the builder uses
	parents map[ast.Node]ast.Node // the parent of each node within node
	code    []*ssa.Function       // the function, and all literals in it

	// These fields are set by computeFlows.
	graphs []*graph // graphs[i] belongs to code[i]
	flows  []flow
	tally  tally
}

// versionOf builds the function f of one side. If f is nil, it returns a version without code.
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
		if err := p.omitted[node.Name.Pos()]; err != nil {
			return nil, err
		}
		if object, ok := v.unit.info.Defs[node.Name].(*types.Func); ok {
			v.addCode(p.ssa.FuncValue(object))
		}
	case *ast.ValueSpec:
		for _, literal := range v.unit.ssa.Func("init").AnonFuncs {
			if contains(node, literal.Pos()) {
				v.addCode(literal)
			}
		}
	}
	if len(v.code) == 0 {
		return nil, cmp.Or(v.unit.err, errors.New("the builder has made no code for it"))
	}
	ast.PreorderStack(v.node, nil, func(n ast.Node, above []ast.Node) bool {
		if len(above) > 0 {
			v.parents[n] = above[len(above)-1]
		}
		return true
	})
	return v, nil
}

// findDeclaration returns the node that starts where the function does, or nil.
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

func (v *version) addCode(code *ssa.Function) {
	if code == nil || code.Blocks == nil {
		return
	}
	v.code = append(v.code, code)
	for _, literal := range code.AnonFuncs {
		v.addCode(literal)
	}
}

// computeFlows sets graphs, flows and tally.
func (v *version) computeFlows() {
	v.program.current = v.unit
	for _, code := range v.code {
		g := v.program.graphOf(code)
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
	start, number := 0, 1
	for line := range bytes.Lines(v.function.File.Text) {
		if number == position.Line {
			break
		}
		start += len(line)
		number++
	}
	return start + position.Column - 1
}

// span returns where a node is in the function's file. It fails for a node that cgo has added.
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
