package instrument

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
)

// A source is one Go file of the package, with the insertions that have been made into it.
type source struct {
	*edit.File
	messageStarts []*ast.FuncDecl // the functions that --per names, which handle one message per call
}

// prepend inserts statements at the start of a block.
func (s *source) prepend(body *ast.BlockStmt, statements string) {
	s.Insert(body.Lbrace+1, " "+statements+";")
}

// addField appends a field to a struct.
func (s *source) addField(t *ast.StructType, field string) {
	if n := len(t.Fields.List); n > 0 {
		s.Insert(t.Fields.List[n-1].End(), "; "+field)
	} else {
		s.Insert(t.Fields.Closing, field)
	}
}

// structNamed returns the declaration of a struct type in the file, or nil.
func (s *source) structNamed(name string) *ast.StructType {
	for _, d := range s.Syntax.Decls {
		if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.TYPE {
			for _, spec := range d.Specs {
				if spec := spec.(*ast.TypeSpec); spec.Name.Name == name {
					t, _ := spec.Type.(*ast.StructType)
					return t
				}
			}
		}
	}
	return nil
}

// nameResults returns code with the names of f's results in place of $0 and $1. It also edits the signature of f
// to give names to unnamed results, so call it at most once for a function.
func (s *source) nameResults(f *ast.FuncDecl, code string) string {
	results := f.Type.Results
	if results == nil || !strings.Contains(code, "$") {
		return code
	}
	var names []string
	for _, field := range results.List {
		if len(field.Names) == 0 {
			name := fmt.Sprint("msgpathResult", len(names))
			names = append(names, name)
			if results.Opening.IsValid() {
				s.Insert(field.Type.Pos(), name+" ")
			} else {
				s.Insert(field.Type.Pos(), "("+name+" ")
				s.Insert(field.Type.End(), ")")
			}
		}
		for _, id := range field.Names {
			name := id.Name
			if name == "_" {
				name = fmt.Sprint("msgpathResult", len(names), "_")
				s.Insert(id.Pos(), strings.TrimSuffix(name, "_"))
			}
			names = append(names, name)
		}
	}
	return withResults(code, names)
}

// withResults returns code with names in place of $0, $1 and so on.
func withResults(code string, names []string) string {
	for i, name := range names {
		code = strings.ReplaceAll(code, "$"+strconv.Itoa(i), name)
	}
	return code
}

// receiverType returns the name of a method's receiver type without its star, "" for a function.
func receiverType(f *ast.FuncDecl) string {
	name, _ := edit.Receiver(f)
	return name
}

// hasDirective reports whether a line of the comment before f begins with directive, such as //go:noinline.
func hasDirective(f *ast.FuncDecl, directive string) bool {
	return f.Doc != nil &&
		slices.ContainsFunc(f.Doc.List, func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, directive) })
}

func isIdent(t ast.Expr, name string) bool {
	id, ok := t.(*ast.Ident)
	return ok && id.Name == name
}

func isBytes(t ast.Expr) bool {
	array, ok := t.(*ast.ArrayType)
	return ok && array.Len == nil && isIdent(array.Elt, "byte")
}

func returnsBytes(f *ast.FuncDecl) bool {
	return f.Type.Results.NumFields() > 0 && isBytes(f.Type.Results.List[0].Type)
}

func returnsError(f *ast.FuncDecl) bool {
	results := f.Type.Results
	return results.NumFields() > 0 && isIdent(results.List[len(results.List)-1].Type, "error")
}

// namesIn returns the names, other than _, of the fields whose type satisfies isWanted.
func namesIn(fields *ast.FieldList, isWanted func(ast.Expr) bool) (names []string) {
	if fields == nil {
		return nil
	}
	for _, field := range fields.List {
		for _, id := range field.Names {
			if id.Name != "_" && isWanted(field.Type) {
				names = append(names, id.Name)
			}
		}
	}
	return names
}

func anyType(ast.Expr) bool { return true }

func isString(t ast.Expr) bool { return isIdent(t, "string") }

func first(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// firstParameter returns the name of f's first parameter, "" if it is missing, unnamed or _.
func firstParameter(f *ast.FuncDecl) string {
	if p := f.Type.Params.List; len(p) > 0 && len(p[0].Names) > 0 && p[0].Names[0].Name != "_" {
		return p[0].Names[0].Name
	}
	return ""
}

// bytesParameter returns the name of the first parameter of type []byte, "" for none.
func bytesParameter(f *ast.FuncDecl) string { return first(namesIn(f.Type.Params, isBytes)) }

// inputBytes returns Go code for the input of f as a []byte: its first []byte parameter or, if it has none, its
// first string parameter. It returns "" if f has neither.
func inputBytes(f *ast.FuncDecl) string {
	if text := first(namesIn(f.Type.Params, isString)); text != "" && bytesParameter(f) == "" {
		return "msgpath_bytes(" + text + ")"
	}
	return bytesParameter(f)
}
