package alias

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// fenceName is the name under which an edited file imports package fence.
const fenceName = "msgpathFence"

func (s *source) wrap(e ast.Expr, function string) {
	s.insert(e.Pos(), fenceName+"."+function+"(")
	s.insert(e.End(), ")")
}

func (s *source) prepend(f *ast.FuncDecl, statement string) {
	s.insert(f.Body.Lbrace+1, " "+strings.ReplaceAll(statement, "fence.", fenceName+".")+";")
}

// restoreCopies watches the values that the base copied or allocated for each use, and returns their lines.
func (s *source) restoreCopies(previous *previousCode) (lines []int) {
	for _, f := range s.functions() {
		old := previous.functions[nameOf(f)]
		if old == nil {
			continue
		}
		copies := uncopied(old, f)
		for _, value := range copies {
			s.wrap(value, "Restore")
			lines = append(lines, s.line(value.Pos()))
		}
		for _, value := range reused(old, f) {
			if !slices.Contains(copies, value) {
				s.wrap(value, "Reuse")
				lines = append(lines, s.line(value.Pos()))
			}
		}
	}
	return lines
}

// watchStrings watches the strings that are made with package unsafe.
func (s *source) watchStrings() {
	for _, f := range s.functions() {
		for n := range ast.Preorder(f.Body) {
			for _, flow := range flowsOf(n) { // which leaves out what is assigned to
				text := textOf(flow.value)
				switch flow.value.(type) {
				case *ast.CallExpr, *ast.StarExpr:
					if strings.HasPrefix(text, "unsafe.String(") || strings.HasPrefix(text, "*(*string)(unsafe.Pointer(&") {
						s.wrap(flow.value, "String")
					}
				}
			}
		}
	}
}

// mustNotKeep has the methods whose interface forbids keeping the argument, with their results.
var mustNotKeep = map[string][]string{
	"Write":           {"int", "error"},
	"UnmarshalJSON":   {"error"},
	"UnmarshalText":   {"error"},
	"UnmarshalBinary": {"error"},
}

// borrowed returns the name of the parameter that f must not keep, or "".
func borrowed(f *ast.FuncDecl) string {
	want, isListed := mustNotKeep[f.Name.Name]
	names := byteParameters(f)
	if !isListed || f.Recv == nil || f.Type.Params.NumFields() != 1 || len(names) != 1 || f.Type.Results == nil {
		return ""
	}
	var results []string
	for _, field := range f.Type.Results.List {
		results = append(results, textOf(field.Type))
	}
	if !slices.Equal(results, want) {
		return ""
	}
	return names[0]
}

func byteParameters(f *ast.FuncDecl) (names []string) {
	for _, field := range f.Type.Params.List {
		for _, name := range field.Names {
			if textOf(field.Type) == "[]byte" && name.Name != "_" {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

// namedParameters returns the receiver and the parameters whose types may be defined as byte slices.
func namedParameters(f *ast.FuncDecl) (names []string) {
	fields := f.Type.Params.List
	if f.Recv != nil {
		fields = slices.Concat(f.Recv.List, fields)
	}
	for _, field := range fields {
		switch field.Type.(type) {
		case *ast.Ident, *ast.SelectorExpr:
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" })
}

// watchArguments lends what a method must not keep. It also marks where a view can come to share a
// caller's memory: in functions that make one, and if so asked in all exported ones.
func (s *source) watchArguments(exported bool) {
	for _, f := range s.functions() {
		if name := borrowed(f); name != "" {
			s.prepend(f, "defer fence.Return(fence.Borrow(&"+name+"))")
			continue
		}
		makesView := slices.ContainsFunc(s.edits, func(e edit) bool { return f.Pos() < e.at && e.at < f.End() })
		if makesView || exported && f.Name.IsExported() {
			for _, name := range byteParameters(f) {
				s.prepend(f, "defer fence.Leave(fence.Mark(), "+name+")")
			}
		}
		if makesView {
			for _, name := range namedParameters(f) {
				s.prepend(f, "defer fence.Leave(fence.Mark(), fence.Bytes("+name+"))")
			}
		}
	}
}

// excuseTestWriters gives the writers of a test file their own copy of lent bytes.
func (s *source) excuseTestWriters() {
	for _, f := range s.functions() {
		if name := borrowed(f); name != "" {
			s.prepend(f, name+" = fence.Detach("+name+")")
		}
	}
}

var buildConstraint = regexp.MustCompile(`(?m)^//go:build `)

// withFence returns the edited text of a file, which imports package fence. With needsGenerics, it
// raises the file's language version to one that has them and still has the old loop variables.
func (s *source) withFence(name string, needsGenerics bool) []byte {
	s.insert(s.file.Name.End(), fmt.Sprintf("; import %s %q", fenceName, fencePath))
	s.insert(s.file.FileEnd, "\nvar _ = "+fenceName+".Mark\n")
	text := s.edited()
	if !needsGenerics {
		return text
	}
	header := s.offset(s.file.Package)
	comments := buildConstraint.ReplaceAll(text[:header], []byte("// ")) // the file is already selected
	return slices.Concat([]byte("//go:build go1.21\n\n//line "+name+":1\n"), comments, text[header:])
}
