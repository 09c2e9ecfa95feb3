package instrument

import (
	"go/ast"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// note adds a line to every trace of the program.
func (r *rewriting) note(fields ...string) { r.notes = append(r.notes, strings.Join(fields, "\t")) }

// noteRole notes how the events inside of a function relate to its own.
func (r *rewriting) noteRole(e event, symbol, role string) {
	if e.isSinceFour() {
		r.note("event", e.kind.String(), symbol, role, recorder.MarkSinceFour)
	} else {
		r.note("event", e.kind.String(), symbol, role)
	}
}

// noteGenerated notes the generated files of a package that has events.
func (r *rewriting) noteGenerated() {
	hasOldEvents := slices.ContainsFunc(r.found, func(e event) bool { return !e.isSinceFour() })
	for _, s := range r.files {
		switch name := path.Join(r.pkg, filepath.Base(s.Name)); {
		case len(r.found) == 0 || !ast.IsGenerated(s.Syntax):
		case hasOldEvents:
			r.note("generated", name)
		default:
			r.note("generated", name, recorder.MarkSinceFour)
		}
	}
}

// noteInlinable notes a function without a shell if it returns a value, and an ordinary build may inline it. Its
// probe prevents that, so the value may be on the heap only because of tracing.
func (r *rewriting) noteInlinable(f *ast.FuncDecl) {
	const budget = 100 // nodes; tight, because the note exempts the function's allocations from the steady count
	returnsValue := f.Type.Results.NumFields() > 0 && !isIdent(f.Type.Results.List[0].Type, "error")
	if returnsValue && mayBeInlined(f, budget) {
		r.note("inlinable", r.symbol(edit.FuncName(f)))
	}
}

// label returns a string literal that tells the analysis what an event's stacks count.
func (r *rewriting) label(e event, symbol string) string {
	fields := []string{e.kind.String(), shortName(r.pkg), symbol}
	if e.inPieces() || e.bytes.isMeasured() {
		fields = append(fields, recorder.MarkStream)
	}
	if e.since > 1 {
		fields = append(fields, recorder.MarkSinceTwo)
	}
	if e.since > 2 {
		fields = append(fields, recorder.MarkSinceThree)
	}
	if e.isSinceFour() {
		fields = append(fields, recorder.MarkSinceFour)
	}
	return strconv.Quote(strings.Join(fields, "\t"))
}
