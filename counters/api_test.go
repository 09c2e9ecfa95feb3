package counters_test

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"
)

// on.go (built with the tag msgpathcounters) and off.go (built without it) must export the same identifiers, signatures
// and documentation. The compiler sees only one file at a time, so they could drift apart unnoticed (golang/go#74142).
func TestBothBuildsExportTheSameAPI(t *testing.T) {
	on, off := exportedAPI(t, "on.go"), exportedAPI(t, "off.go")
	if len(off) < 10 {
		t.Fatalf("off.go exports only %q", slices.Sorted(maps.Keys(off)))
	}
	for name, declaration := range on {
		if off[name] != declaration {
			t.Errorf("%s:\non.go:  %s\noff.go: %s", name, declaration, off[name])
		}
	}
	for name := range off {
		if _, ok := on[name]; !ok {
			t.Errorf("%s is in off.go only", name)
		}
	}
}

// exportedAPI maps each exported name in file to its doc comment plus its signature, or plus "const", "type" or "var".
func exportedAPI(t *testing.T, file string) map[string]string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]string)
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Name.IsExported() {
				found[receiver(t, d)+d.Name.Name] = d.Doc.Text() + signature(t, d.Type)
			}
		case *ast.GenDecl:
			for _, name := range exportedNames(d) {
				found[name] = d.Doc.Text() + d.Tok.String()
			}
		}
	}
	return found
}

func exportedNames(d *ast.GenDecl) (exported []string) {
	for _, s := range d.Specs {
		var idents []*ast.Ident
		switch s := s.(type) {
		case *ast.TypeSpec:
			idents = []*ast.Ident{s.Name}
		case *ast.ValueSpec:
			idents = s.Names
		}
		for _, i := range idents {
			if i.IsExported() {
				exported = append(exported, i.Name)
			}
		}
	}
	return exported
}

func receiver(t *testing.T, d *ast.FuncDecl) string {
	if d.Recv == nil {
		return ""
	}
	return strings.Join(fieldTypes(t, d.Recv), "") + "."
}

func signature(t *testing.T, f *ast.FuncType) string {
	return "(" + strings.Join(fieldTypes(t, f.Params), ", ") + ") (" + strings.Join(fieldTypes(t, f.Results), ", ") + ")"
}

// fieldTypes returns the type of each parameter, whether named or not.
func fieldTypes(t *testing.T, list *ast.FieldList) (all []string) {
	if list == nil {
		return nil
	}
	for _, field := range list.List {
		var text strings.Builder
		if err := printer.Fprint(&text, token.NewFileSet(), field.Type); err != nil {
			t.Fatal(err)
		}
		all = append(all, slices.Repeat([]string{text.String()}, max(1, len(field.Names)))...)
	}
	return all
}

// A build without counters must not link any further package into a program.
func TestOffImportsNothing(t *testing.T) {
	for _, file := range []string{"off.go", "counters.go"} {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		if len(f.Imports) != 0 {
			t.Errorf("%s imports %s", file, f.Imports[0].Path.Value)
		}
	}
}
