package alias

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A source is a Go file and the texts that are to be inserted into it.
type source struct {
	text  []byte
	file  *ast.File
	edits []edit
}

type edit struct {
	at   token.Pos
	text string
}

// parse returns nil if text is not valid Go. The compiler reports that better.
func parse(text []byte) *source {
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // allowed only at the very start
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	return &source{text: text, file: file}
}

func (s *source) offset(at token.Pos) int { return int(at - s.file.FileStart) }

func (s *source) line(at token.Pos) int { return 1 + bytes.Count(s.text[:s.offset(at)], []byte("\n")) }

func (s *source) insert(at token.Pos, text string) { s.edits = append(s.edits, edit{at, text}) }

// edited returns the text with all insertions.
func (s *source) edited() []byte {
	slices.SortStableFunc(s.edits, func(a, b edit) int { return int(a.at - b.at) })
	var out []byte
	done := 0
	for _, e := range s.edits {
		out = append(out, s.text[done:s.offset(e.at)]...)
		out = append(out, e.text...)
		done = s.offset(e.at)
	}
	return append(out, s.text[done:]...)
}

// functions returns the declarations that have a body.
func (s *source) functions() (all []*ast.FuncDecl) {
	for _, d := range s.file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
			all = append(all, f)
		}
	}
	return all
}

// nameOf returns "F" or "T.M".
func nameOf(f *ast.FuncDecl) string {
	if f.Recv.NumFields() == 0 {
		return f.Name.Name
	}
	return strings.TrimPrefix(textOf(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// textOf returns an expression in a form that does not depend on its layout.
func textOf(e ast.Expr) string { return types.ExprString(e) }

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }
