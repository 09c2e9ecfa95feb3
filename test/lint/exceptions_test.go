package lint

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// An exception in a function's doc comment hides the function's work from msgpath vet, whoever calls it. The public
// functions of the message path take whole messages, so the node could call such a function and pass the benchmark.
// Their exceptions therefore stand at the calls.
func TestNoPublicFunctionIsUncounted(t *testing.T) {
	for name, f := range goFiles(t) {
		if strings.HasSuffix(name, "_test.go") || strings.Contains(name, "internal/") {
			continue
		}
		for _, declaration := range f.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok || !isPublic(function) || function.Doc == nil {
				continue
			}
			for _, comment := range function.Doc.List {
				if strings.HasPrefix(comment.Text, "//msgpath:uncounted") {
					t.Errorf("%s: move the exception of %s to the calls that need it", name, function.Name)
				}
			}
		}
	}
}

// isPublic reports whether function is exported, and is no method of a private type.
func isPublic(function *ast.FuncDecl) bool {
	if function.Recv == nil {
		return function.Name.IsExported()
	}
	receiver := strings.TrimPrefix(types.ExprString(function.Recv.List[0].Type), "*")
	return function.Name.IsExported() && ast.IsExported(receiver)
}
