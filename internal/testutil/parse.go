package testutil

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"sync"
)

// QuickParser returns a packages.Config.ParseFile for type-checking the absolute directory checkout for another system,
// without compiling its dependencies. It parses each file once, into files. It removes the function bodies of the files
// outside checkout, which their importers do not need. Errors in those files, such as unused imports, must be ignored.
func QuickParser(files *token.FileSet, checkout string) func(*token.FileSet, string, []byte) (*ast.File, error) {
	var parsed sync.Map // *ast.File by file name
	return func(_ *token.FileSet, name string, text []byte) (*ast.File, error) {
		if file, ok := parsed.Load(name); ok {
			return file.(*ast.File), nil
		}
		mode := parser.SkipObjectResolution
		isOwn := strings.HasPrefix(name, checkout+string(filepath.Separator))
		if isOwn {
			mode |= parser.ParseComments
		}
		file, err := parser.ParseFile(files, name, text, mode)
		if err != nil {
			return file, err
		}
		if !isOwn {
			dropBodies(file)
		}
		parsed.Store(name, file)
		return file, nil
	}
}

func dropBodies(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
