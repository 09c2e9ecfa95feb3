package sitelist

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strconv"
	"strings"
)

// A Site is a call of counters.NewSite.
type Site struct {
	Name     string // "package.site"
	Package  string // name of the package that declares the site
	Position token.Position
	NameEnd  token.Position // position of the closing quote of the site's name, ignoring line directives
}

// Declared returns the sites that the Go files declare, sorted by name. countersPath is the
// import path of the package that has NewSite.
func Declared(files []string, countersPath string) ([]Site, error) {
	var sites []Site
	var errs []error
	for _, path := range files {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("sitelist: parse: %w", err)
		}
		if !slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool {
			return i.Path.Value == strconv.Quote(countersPath)
		}) {
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if fun, ok := call.Fun.(*ast.SelectorExpr); !ok || fun.Sel.Name != "NewSite" || len(call.Args) != 1 {
				return true
			}
			pos := fset.Position(call.Pos())
			if name, ok := call.Args[0].(*ast.BasicLit); !ok {
				errs = append(errs, fmt.Errorf(
					"sitelist: %s: the name of a site must be a string literal, so that the list can hold it", pos))
			} else if text, err := strconv.Unquote(name.Value); err != nil {
				errs = append(errs, fmt.Errorf("sitelist: %s: %w", pos, err))
			} else {
				sites = append(sites, Site{text, file.Name.Name, pos, fset.PositionFor(name.End()-1, false)})
			}
			return true
		})
	}
	slices.SortFunc(sites, func(a, b Site) int { return strings.Compare(a.Name, b.Name) })
	return sites, errors.Join(errs...)
}

// Read returns the site names that the file at path lists, one per line. Lines that begin with "#" are comments.
func Read(path string) ([]string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("sitelist: read sites: %w", err)
	}
	return slices.DeleteFunc(strings.Split(string(data), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	}), nil
}
