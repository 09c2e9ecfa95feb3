package alias

import (
	"go/ast"
	"regexp"
	"strings"
)

// This file finds bytes that the base allocated for each use, and that the change takes from memory
// that lives longer: a buffer that has moved out of a loop, or into a field.

// newBuffer matches the expressions that allocate a byte slice or a bytes.Buffer.
var newBuffer = regexp.MustCompile(`^(make\(\[\]byte,|new\(bytes\.Buffer\)|&?bytes\.Buffer\{|bytes\.NewBuffer\()`)

// An escape is a flow by which bytes can outlive a call or an iteration.
type escape struct {
	flow
	isFresh bool // its bytes were allocated in this call, and in this iteration of each loop around it
}

// escapesOf returns the slices, variables and contents of buffers that a function returns, sends or stores.
func escapesOf(f *ast.FuncDecl) (escapes []escape) {
	allocatedAt := make(map[string]int) // by variable: the number of loops around its allocation, plus 1
	ast.PreorderStack(f.Body, nil, func(n ast.Node, above []ast.Node) bool {
		depth := loopsIn(above) + 1
		if spec, ok := n.(*ast.ValueSpec); ok && spec.Type != nil && textOf(spec.Type) == "bytes.Buffer" {
			for _, name := range spec.Names {
				allocatedAt[name.Name] = depth
			}
		}
		for _, f := range flowsOf(n) {
			if variable, ok := strings.CutPrefix(f.sink, "= "); ok && newBuffer.MatchString(textOf(f.value)) {
				allocatedAt[variable] = depth
			}
			if buffer := bufferOf(f.value); buffer != "" && keeps(f.sink) {
				// A return ends its loops, so memory from outside of them serves it only once.
				needed := depth
				if strings.HasPrefix(f.sink, "return ") {
					needed = 1
				}
				escapes = append(escapes, escape{f, allocatedAt[buffer] >= needed})
			}
		}
		return true
	})
	return escapes
}

// bufferOf returns the variable or field whose bytes an expression refers to, or "".
func bufferOf(e ast.Expr) string {
	switch e := ast.Unparen(e).(type) {
	case *ast.SliceExpr:
		return bufferOf(e.X)
	case *ast.Ident, *ast.SelectorExpr:
		if text := textOf(e); text != "nil" {
			return text
		}
	case *ast.CallExpr:
		if buffer, ok := strings.CutSuffix(textOf(e), ".Bytes()"); ok {
			return buffer
		}
	}
	return ""
}

// keeper matches the sinks that keep a value. Local variables and arguments are left out, because
// code may take a slice of a buffer before it fills that buffer.
var keeper = regexp.MustCompile(`^(return |send |field |element |append [1-9]|= .*[.\[])`)

func keeps(sink string) bool { return keeper.MatchString(sink) }

// reused returns the expressions of a function that stand where its base had newly allocated bytes.
func reused(base, head *ast.FuncDecl) (values []ast.Expr) {
	hadFresh, hadOther := make(map[string]bool), make(map[string]bool)
	for _, e := range escapesOf(base) {
		if e.isFresh {
			hadFresh[e.sink] = true
		} else {
			hadOther[e.sink+" "+textOf(e.value)] = true
		}
	}
	for _, e := range escapesOf(head) {
		if hadFresh[e.sink] && !e.isFresh && !hadOther[e.sink+" "+textOf(e.value)] {
			values = append(values, e.value)
		}
	}
	return values
}
