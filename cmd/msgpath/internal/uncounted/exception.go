package uncounted

import (
	"go/ast"
	"slices"
	"strings"
)

// directive begins a comment that declares an exception.
const directive = "//msgpath:uncounted"

// use notes that e is needed for an event at one more site.
func (e *Exception) use(event Event) {
	e.Sites++
	if name := event.String(); !slices.Contains(e.Events, name) {
		e.Events = append(e.Events, name)
	}
}

// readExceptions returns the exceptions of a file and enters them in r.except, by
// the line that they are for: their own if it has code, or else the line after the
// comment.
func (r *reader) readExceptions(file *ast.File) (all []*Exception) {
	r.except = make(map[int]*Exception)
	code := make(map[int]bool)
	ast.Inspect(file, func(n ast.Node) bool {
		if _, isComment := n.(*ast.CommentGroup); n == nil || isComment {
			return false
		}
		code[r.Fset.Position(n.Pos()).Line], code[r.Fset.Position(n.End()).Line] = true, true
		return true
	})
	for _, group := range file.Comments {
		for _, c := range group.List {
			reason, ok := strings.CutPrefix(c.Text, directive)
			if !ok || reason != "" && !strings.ContainsAny(reason[:1], " \t") {
				continue
			}
			e := &Exception{Place: r.place(c.Pos()), Reason: strings.TrimSpace(reason), Events: []string{}}
			all = append(all, e)
			line := e.Line
			if !code[line] {
				line = r.place(group.End()).Line + 1
			}
			r.except[line] = e
		}
	}
	return all
}
