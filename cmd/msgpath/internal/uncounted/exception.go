package uncounted

import (
	"cmp"
	"go/ast"
	"go/token"
	"iter"
	"slices"
	"strings"
)

// directive begins a comment that declares an exception: an event that needs no counter.
const directive = "//msgpath:uncounted"

// PassDirective, followed by a reason, declares the work that one line does on a payload. Package audit checks it at
// run time.
const PassDirective = "//msgpath:pass"

// recordUse records that e is needed for an event at one more site.
func (e *Exception) recordUse(event Event) {
	e.Sites++
	if name := event.String(); !slices.Contains(e.Events, name) {
		e.Events = append(e.Events, name)
	}
}

// readExceptions returns the exceptions of a file, and stores each in r.exceptionsByLine under the line that it
// applies to.
func (r *reader) readExceptions(file *ast.File) (all []*Exception) {
	r.exceptionsByLine = make(map[int]*Exception)
	for c, line := range commentedLines(r.Fset, file) {
		reason, ok := strings.CutPrefix(c.Text, directive)
		if !ok || reason != "" && !strings.ContainsAny(reason[:1], " \t") {
			continue
		}
		e := &Exception{Place: r.place(c.Pos()), Reason: strings.TrimSpace(reason), Events: []string{}}
		all = append(all, e)
		r.exceptionsByLine[line] = e
	}
	return all
}

// readDeclarations returns an exception for each PassDirective of a file, and stores it in r.declarationsByLine.
func (r *reader) readDeclarations(file *ast.File) (all []*Exception) {
	r.declarationsByLine = make(map[int]*Exception)
	for line, d := range DeclaredLines(r.Fset, file) {
		e := &Exception{Place: r.place(d.pos), Reason: d.reason}
		all = append(all, e)
		r.declarationsByLine[line] = e
	}
	return all
}

// declarationOf returns the declaration that covers a site at n, or nil. call is the site's call, and may be nil. In a
// call of several lines, the audit wants the declaration on the line of the payload, so that line is accepted too.
func (r *reader) declarationOf(n ast.Node, call *ast.CallExpr) *Exception {
	declaration := r.declarationsByLine[r.place(n.Pos()).Line]
	if call == nil {
		return declaration
	}
	for _, argument := range call.Args {
		if t := r.TypesInfo.TypeOf(argument); t != nil && (IsBytes(t) || r.isMessage(t)) {
			declaration = cmp.Or(declaration, r.declarationsByLine[r.place(argument.Pos()).Line])
		}
	}
	return declaration
}

// A Declaration is a comment with PassDirective and a reason.
type Declaration struct {
	pos    token.Pos
	reason string
}

// DeclaredLines returns the declarations of file by the line that each applies to.
func DeclaredLines(fset *token.FileSet, file *ast.File) map[int]Declaration {
	declared := make(map[int]Declaration)
	for c, line := range commentedLines(fset, file) {
		_, reason, _ := strings.Cut(c.Text, PassDirective+" ") // the directive may follow another comment on its line
		if reason = strings.TrimSpace(reason); reason != "" {
			declared[line] = Declaration{c.Pos(), reason}
		}
	}
	return declared
}

// commentedLines yields each comment of file with the line that it applies to. A comment that follows code applies to
// its own line. Any other applies to the line after its comment group.
func commentedLines(fset *token.FileSet, file *ast.File) iter.Seq2[*ast.Comment, int] {
	return func(yield func(*ast.Comment, int) bool) {
		hasCode := make(map[int]bool)
		ast.Inspect(file, func(n ast.Node) bool {
			if _, isComment := n.(*ast.CommentGroup); n == nil || isComment {
				return false
			}
			hasCode[fset.Position(n.Pos()).Line], hasCode[fset.Position(n.End()).Line] = true, true
			return true
		})
		for _, group := range file.Comments {
			for _, c := range group.List {
				line := fset.Position(c.Pos()).Line
				if !hasCode[line] {
					line = fset.Position(group.End()).Line + 1
				}
				if !yield(c, line) {
					return
				}
			}
		}
	}
}
