package alias

import (
	"fmt"
	"go/ast"
	"regexp"
	"strings"
)

// This file compares the two versions of a function by their syntax alone. A wrong guess costs
// little: a value that is watched without need never changes, and so is never reported.

// copier matches the functions and conversions of one argument that probably copy it.
var copier = regexp.MustCompile(`^(string|\[\]byte|(.*\.)?(\w*(Clone|Copy)|clone|copy|[dD]up)\w*)$`)

// copiedBy returns the text of the bytes that an expression copies, or "".
func copiedBy(e ast.Expr) string {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	if !ok {
		return ""
	}
	name := textOf(call.Fun)
	switch len(call.Args) {
	case 0:
		for _, method := range []string{".String", ".Text"} {
			if receiver, ok := strings.CutSuffix(name, method); ok {
				return receiver + ".Bytes()"
			}
		}
	case 1:
		if copier.MatchString(name) {
			return rootOf(call.Args[0])
		}
	case 2:
		if name == "copy" || name == "append" && call.Ellipsis.IsValid() {
			return rootOf(call.Args[1])
		}
	}
	return ""
}

// rootOf returns the text of an expression without slicing. It is "" for a literal.
func rootOf(e ast.Expr) string {
	switch e := ast.Unparen(e).(type) {
	case *ast.SliceExpr:
		return rootOf(e.X)
	case *ast.BasicLit:
		return ""
	default:
		return textOf(e)
	}
}

// A flow is a value and where it goes, such as "return 0 of 2" or "= n.Body".
type flow struct {
	value ast.Expr
	sink  string
}

// flowsOf returns the values that a node assigns, returns, sends or passes.
func flowsOf(n ast.Node) (flows []flow) {
	numbered := func(name string, values []ast.Expr) {
		for i, value := range values {
			flows = append(flows, flow{value, fmt.Sprint(name, " ", i, " of ", len(values))})
		}
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		if len(n.Lhs) == len(n.Rhs) {
			for i, value := range n.Rhs {
				flows = append(flows, flow{value, "= " + textOf(n.Lhs[i])})
			}
		}
	case *ast.ValueSpec:
		if len(n.Names) == len(n.Values) {
			for i, value := range n.Values {
				flows = append(flows, flow{value, "= " + n.Names[i].Name})
			}
		}
	case *ast.SendStmt:
		flows = append(flows, flow{n.Value, "send " + textOf(n.Chan)})
	case *ast.ReturnStmt:
		numbered("return", n.Results)
	case *ast.CompositeLit:
		for i, value := range n.Elts {
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				flows = append(flows, flow{pair.Value, "field " + textOf(pair.Key)})
			} else {
				flows = append(flows, flow{value, fmt.Sprint("element ", i)})
			}
		}
	case *ast.CallExpr:
		if name := textOf(n.Fun); name != "len" && name != "cap" && copiedBy(n) == "" {
			numbered(name, n.Args)
		} else if name == "append" && len(n.Args) > 0 {
			flows = append(flows, flow{n.Args[0], "append to"})
		}
	}
	return flows
}

// A usage is what one version of a function copies, and where its values go.
type usage struct {
	copies  map[string]int  // by the text of the source
	targets map[string]bool // variables that hold a copy
	flows   []flow
}

func usageOf(f *ast.FuncDecl) usage {
	u := usage{copies: make(map[string]int), targets: make(map[string]bool)}
	for n := range ast.Preorder(f.Body) {
		if call, ok := n.(*ast.CallExpr); ok && copiedBy(call) != "" {
			u.copies[copiedBy(call)]++
			if textOf(call.Fun) == "copy" {
				u.targets[rootOf(call.Args[0])] = true
			}
		}
		for _, f := range flowsOf(n) {
			u.flows = append(u.flows, f)
			if variable, ok := strings.CutPrefix(f.sink, "= "); ok && copiedBy(f.value) != "" {
				u.targets[variable] = true
			}
		}
	}
	return u
}

// isCopy reports whether a value is a copy, or a variable that holds one.
func (u usage) isCopy(value ast.Expr) bool { return copiedBy(value) != "" || u.targets[rootOf(value)] }

// uncopied returns the expressions of a function that stand where its base had a copy of the same bytes.
func uncopied(base, head *ast.FuncDecl) (values []ast.Expr) {
	was, is := usageOf(base), usageOf(head)
	hadCopy, hadOriginal := make(map[string]bool), make(map[string]bool)
	for variable := range was.targets {
		hadCopy["= "+variable] = true
	}
	for _, f := range was.flows {
		if was.isCopy(f.value) {
			hadCopy[f.sink] = true
		}
		if copiedBy(f.value) == "" {
			hadOriginal[f.sink+" "+textOf(f.value)] = true
		}
	}
	isGone := func(e ast.Expr) bool { return was.copies[rootOf(e)] > is.copies[rootOf(e)] }
	for _, f := range is.flows {
		if !hadCopy[f.sink] || hadOriginal[f.sink+" "+textOf(f.value)] || copiedBy(f.value) != "" {
			continue
		}
		// A call may be a conversion, such as json.RawMessage(b) or bytesToString(b).
		call, isCall := f.value.(*ast.CallExpr)
		if isGone(f.value) || isCall && len(call.Args) == 1 && isGone(call.Args[0]) {
			values = append(values, f.value)
		}
	}
	return values
}

// countWork adds a weight for each expression of a file that may copy or allocate. A loop around it
// makes it another one. Code that borrows or reuses memory stands for work that is saved.
func countWork(work map[string]int, s *source, weight int) {
	ast.PreorderStack(s.file, nil, func(n ast.Node, above []ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			switch name := textOf(n.Fun); {
			case copiedBy(n) != "" || allocator.MatchString(name):
				work[fmt.Sprint(loopsIn(above), textOf(n))] += weight
			case borrower.MatchString(name):
				work[textOf(n)] -= weight
			}
		case *ast.SliceExpr:
			if n.High != nil && textOf(n.High) == "0" {
				work[textOf(n)] -= weight
			}
		case *ast.SelectorExpr:
			if textOf(n) == "bytes.Buffer" {
				work[fmt.Sprint(len(above), "buffer")] += weight
			}
		}
		return true
	})
}

var (
	allocator = regexp.MustCompile(`^(make|new|bytes\.NewBuffer|slices\.Concat|io\.ReadAll|.*\.Read(Bytes|String))$`)
	borrower  = regexp.MustCompile(`^unsafe\.|\.(Put|Bytes|Peek|ReadSlice|ReadLine)$`)
)

func loopsIn(nodes []ast.Node) (loops int) {
	for _, n := range nodes {
		switch n.(type) {
		case *ast.ForStmt, *ast.RangeStmt:
			loops++
		}
	}
	return loops
}
