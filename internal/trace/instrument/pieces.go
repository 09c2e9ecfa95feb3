package instrument

import (
	"fmt"
	"go/ast"
	"slices"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// finishers are the methods that end an event of pieces.
var finishers = []string{"Sum", "Sum32", "Sum64", "Sum128", "Read", "Digest", "XOF", "Close", "Flush"}

func (r *rewriting) hasStruct(name string) bool {
	return slices.ContainsFunc(r.files, func(s *source) bool { return s.structNamed(name) != nil })
}

// pieces instruments types whose methods are fed a piece at a time. Each gets a field in which
// the recorder adds the pieces up.
func (r *rewriting) pieces(wholes map[string]event) {
	if len(wholes) == 0 {
		return
	}
	wholeType := fmt.Sprintf("[%d]uint64", recorder.WholeWords)
	for _, s := range r.files {
		for name := range wholes {
			if t := s.structNamed(name); t != nil {
				s.addField(t, "msgpathWhole "+wholeType)
			}
		}
		ast.Inspect(s.Syntax, func(n ast.Node) bool {
			if literal, ok := n.(*ast.CompositeLit); ok && len(literal.Elts) > 0 {
				name, _ := literal.Type.(*ast.Ident)
				if _, keyed := literal.Elts[0].(*ast.KeyValueExpr); !keyed && name != nil && wholes[name.Name].kind.IsKnown() {
					s.Insert(literal.Elts[len(literal.Elts)-1].End(), ", "+wholeType+"{}")
				}
			}
			return true
		})
	}
	r.functions(func(s *source, f *ast.FuncDecl) {
		e, ok := wholes[receiver(f)]
		if !ok || f.Body == nil {
			return
		}
		symbol := r.symbol(edit.FuncName(f))
		r.note("event", e.kind.String(), symbol, "stream") // whatever it hashes or compresses inside is a part of its event
		_, isPointer := edit.Receiver(f)
		if self := first(namesIn(f.Recv, anyType)); self != "" && isPointer {
			if code := e.pieceCode(f, "&"+self+".msgpathWhole", r.label(e, symbol)); code != "" {
				s.prepend(f.Body, s.nameResults(f, code))
			}
		}
	})
}

// pieceCode returns the statement that begins a method of a type in pieces, "" for none.
func (e event) pieceCode(f *ast.FuncDecl, whole, label string) string {
	name, data := f.Name.Name, inputOf(f)
	switch {
	case name == e.name && name == "Read": // what is read is the work, and an error its end
		return atExit(fmt.Sprintf("msgpathStart, msgpathBytes := msgpath_BeginPiece(%s, len(%[2]s)), %[2]s", whole, data),
			fmt.Sprintf("msgpath_EndPiece(%s, msgpathStart, %s, msgpath_first(msgpathBytes, $0), $1 != nil)", whole, label))
	case data != "" && (name == e.name || name == e.name+"String"):
		return fmt.Sprintf("defer msgpath_EndPiece(%[1]s, msgpath_BeginPiece(%[1]s, len(%[3]s)), %[2]s, %[3]s, false)", whole, label, data)
	case name == "Reset":
		return "msgpath_Reset(" + whole + ")"
	case !slices.Contains(finishers, name):
		return ""
	}
	begin, digest := "msgpathStart := msgpath_BeginPiece("+whole+", 1<<30)", "0"
	switch {
	case e.kind != kinds.Hash || f.Type.Results.NumFields() != 1:
	case name == "Sum" && returnsBytes(f) && bytesIn(f) != "":
		begin, digest = begin+"; msgpathPrefix := "+bytesIn(f), "msgpath_Key(0, msgpathAppended(msgpathPrefix, $0))"
	case name == "Sum32" || name == "Sum64":
		digest = "msgpath_Key(0, $0)"
	}
	return atExit(begin, fmt.Sprintf("msgpath_Finish(%s, msgpathStart, %s)", whole, digest))
}
