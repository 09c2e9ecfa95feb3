package uncounted

import (
	"go/ast"
	"slices"
	"strings"
)

// directive begins a comment that declares an exception: an event that needs no counter.
const directive = "//msgpath:uncounted"

// recordUse records that e is needed for an event at one more site.
func (e *Exception) recordUse(event Event) {
	e.Sites++
	if name := event.String(); !slices.Contains(e.Events, name) {
		e.Events = append(e.Events, name)
	}
}

// readExceptions returns the exceptions of a file, and stores each in r.exceptionsByLine under the line that it
// applies to. A comment that follows code applies to its own line. Any other applies to the line after its comment
// group.
func (r *reader) readExceptions(file *ast.File) (all []*Exception) {
	r.exceptionsByLine = make(map[int]*Exception)
	hasCode := make(map[int]bool)
	ast.Inspect(file, func(n ast.Node) bool {
		if _, isComment := n.(*ast.CommentGroup); n == nil || isComment {
			return false
		}
		hasCode[r.Fset.Position(n.Pos()).Line], hasCode[r.Fset.Position(n.End()).Line] = true, true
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
			if !hasCode[line] {
				line = r.place(group.End()).Line + 1
			}
			r.exceptionsByLine[line] = e
		}
	}
	return all
}
