package instrument

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	kinds "github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// A piecewise event spans several calls, such as all the Writes to a hash up to its Sum. The bytes of one call are a
// piece. finishers are the names of the methods that end such an event.
var finishers = []string{"Sum", "Sum32", "Sum64", "Sum128", "Read", "Digest", "XOF", "Close", "Flush"}

func (e event) isFinisher(method string) bool {
	return slices.Contains(finishers, method) || e.isByShape && strings.HasPrefix(method, "Sum")
}

func (r *rewriter) hasStruct(name string) bool {
	return slices.ContainsFunc(r.files, func(s *source) bool { return s.structNamed(name) != nil })
}

// instrumentPiecewiseTypes instruments the struct types that process their data a piece at a time. piecewise maps
// each type's name to its event. Each type gets the field msgpathWhole, in which the recorder accumulates the pieces.
func (r *rewriter) instrumentPiecewiseTypes(piecewise map[string]event) {
	if len(piecewise) == 0 {
		return
	}
	accumulatorType := fmt.Sprintf("[%d]uint64", recorder.WholeWords)
	for _, s := range r.files {
		for name := range piecewise {
			if t := s.structNamed(name); t != nil {
				s.addField(t, "msgpathWhole "+accumulatorType)
			}
		}
		// An unkeyed struct literal needs a value for the added field.
		ast.Inspect(s.Syntax, func(n ast.Node) bool {
			if literal, ok := n.(*ast.CompositeLit); ok && len(literal.Elts) > 0 {
				name, _ := literal.Type.(*ast.Ident)
				if _, keyed := literal.Elts[0].(*ast.KeyValueExpr); !keyed && name != nil &&
					piecewise[name.Name].kind.IsKnown() {
					s.Insert(literal.Elts[len(literal.Elts)-1].End(), ", "+accumulatorType+"{}")
				}
			}
			return true
		})
	}
	r.forEachFunc(func(s *source, f *ast.FuncDecl) {
		e, ok := piecewise[receiverType(f)]
		if !ok || f.Body == nil {
			return
		}
		symbol := r.symbol(edit.FuncName(f))
		// With this role, hashing or compressing inside the method counts as part of the method's own event.
		r.noteRole(e, symbol, recorder.RoleStream)
		_, isPointer := edit.Receiver(f)
		if self := first(namesIn(f.Recv, anyType)); self != "" && isPointer {
			if p := e.pieceProbe(f, "&"+self+".msgpathWhole", r.label(e, symbol)); p != (probe{}) {
				r.attach(s, f, e, p)
			}
		}
	})
}

// pieceProbe returns the probe for the method f of a piecewise type, or an empty one if f needs none. accumulator is
// Go code for the address of the array in which the recorder accumulates the pieces.
func (e event) pieceProbe(f *ast.FuncDecl, accumulator, label string) probe {
	name := f.Name.Name
	data := inputBytes(f)
	beginPiece := fmt.Sprintf("msgpath_BeginPiece(%s, len(%s))", accumulator, data)
	entry := "msgpathStart, msgpathBytes := " + beginPiece + ", " + data
	endPiece := func(start, piece, isLast string) string {
		return fmt.Sprintf("msgpath_EndPiece(%s, %s, %s, msgpath_readOnly(%s), %s)", accumulator, start, label, piece, isLast)
	}
	switch {
	case name == e.name && name == "Read": // the piece is what Read has stored, and an error ends the event
		return probe{entry: entry, exit: endPiece("msgpathStart", "msgpath_first(msgpathBytes, $0)", "$1 != nil")}
	case data != "" && (name == e.name || name == e.name+"String"):
		return probe{entry: entry, exit: endPiece("msgpathStart", "msgpathBytes", "false"), fastPath: "defer " + endPiece(beginPiece, data, "false")}
	case name == "Reset":
		return probe{entry: "msgpath_Reset(" + accumulator + ")"}
	case !e.isFinisher(name):
		return probe{}
	}
	begin := "msgpathStart := msgpath_BeginPiece(" + accumulator + ", 1<<30)"
	digest := "0"
	switch {
	case e.kind != kinds.Hash || f.Type.Results.NumFields() != 1:
	case name == "Sum" && returnsBytes(f) && bytesParameter(f) != "":
		begin += "; msgpathPrefix := " + bytesParameter(f)
		digest = "msgpath_Key(0, msgpathAppended(msgpathPrefix, $0))"
	case name == "Sum32" || name == "Sum64":
		digest = "msgpath_Key(0, $0)"
	}
	return probe{entry: begin, exit: fmt.Sprintf("msgpath_Finish(%s, msgpathStart, %s)", accumulator, digest)}
}
