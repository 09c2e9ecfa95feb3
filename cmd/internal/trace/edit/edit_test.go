package edit

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

func parse(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse("/src/wire.go", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestInsertions(t *testing.T) {
	f := parse(t, "\ufeffpackage wire\n\nfunc F() {}\n")
	if f.Edited() {
		t.Error("a file is edited as soon as it is parsed")
	}
	d := f.Syntax.Decls[0].(*ast.FuncDecl)
	f.Insert(d.Body.Rbrace, "a();")
	f.Insert(d.Name.Pos(), "new")
	f.Insert(d.Body.Rbrace, "b()")
	if got, want := string(f.Bytes()), "package wire\n\nfunc newF() {a();b()}\n"; got != want || !f.Edited() {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLineDirectives(t *testing.T) {
	f := parse(t, "package wire\n\n//line wire.y:40\nfunc F() {}\n")
	at := f.Syntax.Decls[0].Pos()
	if adjusted := f.Position(at); f.Line(at) != 4 || adjusted.Line != 40 || !strings.HasSuffix(adjusted.Filename, "wire.y") {
		t.Errorf("got line %d and the position %v, want 4 and wire.y:40", f.Line(at), adjusted)
	}
}

func TestSyntaxErrors(t *testing.T) {
	for text, want := range map[string]string{
		"package wire\nenum Kind { Note }\n": "wire.go:2:1",
		"":                                   "wire.go:1:1",
	} {
		if _, err := Parse("wire.go", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want an error at %s", err, want)
		}
	}
}

func TestFuncName(t *testing.T) {
	f := parse(t, `package wire
func F[T any]() {}
func (T) A() {}
func (t *T) B[E any]() {}
func (s *Set[K]) C() {}
func (m Map[K, V]) D() {}
func (t (*T)) E() {}
`)
	var got []string
	for _, d := range f.Syntax.Decls {
		got = append(got, FuncName(d.(*ast.FuncDecl)))
	}
	if want := []string{"F", "T.A", "(*T).B", "(*Set).C", "Map.D", "(*T).E"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
