package uncounted

import (
	"go/ast"
	"go/token"
	"iter"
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
// applies to.
func (r *reader) readExceptions(file *ast.File) (all []*Exception) {
	r.exceptionsByLine = make(map[int]*Exception)
	for c, line := range CommentedLines(r.Fset, file) {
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

// CommentedLines yields each comment of file with the line that it applies to. A comment that follows code applies to
// its own line. Any other applies to the line after its comment group.
func CommentedLines(fset *token.FileSet, file *ast.File) iter.Seq2[*ast.Comment, int] {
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
