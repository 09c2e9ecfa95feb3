package instrument

import (
	"go/ast"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// A methodSet has the methods of one type, by name.
type methodSet map[string]*ast.FuncDecl

// instrumentHashes instruments the types that implement hash.Hash, unless an event names one of their methods.
//
// Unlike in [rewriter.instrumentPiecewiseTypes], the types get no extra field. A field would change what they
// allocate, and break a conversion or an unkeyed literal in another package. The recorder identifies a hash by its
// address instead.
func (r *rewriter) instrumentHashes(e event, isNamed func(*ast.FuncDecl) bool) {
	hasAddressByMethod := make(map[*ast.FuncDecl]bool) // its keys are all the methods that get a probe
	for _, methods := range r.hashTypes() {
		maps.DeleteFunc(methods, func(name string, f *ast.FuncDecl) bool {
			needsProbe := name == "Write" || name == "WriteString" || name == "Reset" || e.isFinisher(name)
			return !needsProbe || f.Body == nil
		})
		probed := slices.Collect(maps.Values(methods))
		if slices.ContainsFunc(probed, isNamed) {
			continue
		}
		for _, f := range probed {
			hasAddressByMethod[f] = !slices.ContainsFunc(probed, lacksAddress)
		}
	}
	r.forEachFunc(func(s *source, f *ast.FuncDecl) {
		hasAddress, isProbed := hasAddressByMethod[f]
		if !isProbed {
			return
		}
		self := "nil"
		if hasAddress {
			self = first(namesIn(f.Recv, anyType))
		}
		symbol := r.symbol(edit.FuncName(f))
		p := e.pieceProbe(f, "msgpathWhole", r.label(e, symbol))
		if p == (probe{}) {
			return
		}
		if strings.HasPrefix(f.Name.Name, "Write") {
			p = probe{entry: p.entry, exit: p.exit + "; msgpath_Fed(" + self + ")"}
		}
		r.markMatched(e)
		r.noteRole(e, symbol, recorder.RoleStream)
		r.attach(s, f, e, p.withSetUp("msgpathWhole := msgpath_WholeOf("+self+")"))
	})
}

// lacksAddress reports whether a probe in f cannot pass on the address of the hash: the receiver is a value or unnamed.
func lacksAddress(f *ast.FuncDecl) bool {
	_, isPointer := edit.Receiver(f)
	return !isPointer || len(namesIn(f.Recv, anyType)) == 0
}

// hashTypes returns the methods of each type that has the Write, Sum and BlockSize of a hash.Hash.
func (r *rewriter) hashTypes() (hashes []methodSet) {
	declared := make(map[string]methodSet)
	hasSum := make(map[string]bool)
	r.forEachFunc(func(_ *source, f *ast.FuncDecl) {
		name := receiverType(f)
		if declared[name] == nil {
			declared[name] = make(methodSet)
		}
		declared[name][f.Name.Name] = f
		if name != "" && strings.HasPrefix(f.Name.Name, "Sum") {
			hasSum[name] = true
		}
	})
	for _, name := range slices.Sorted(maps.Keys(hasSum)) {
		// The variants of a hash often share their Write: type digest32 struct{ digest }.
		methods := make(methodSet)
		for _, embedded := range r.embeddedIn(name) {
			maps.Copy(methods, declared[embedded])
		}
		maps.Copy(methods, declared[name])
		if write := methods["Write"]; write != nil && bytesParameter(write) != "" &&
			methods["Sum"] != nil && methods["BlockSize"] != nil {
			hashes = append(hashes, methods)
		}
	}
	return hashes
}

// embeddedIn returns the types of the package that a struct embeds.
func (r *rewriter) embeddedIn(name string) (embedded []string) {
	for _, s := range r.files {
		t := s.structNamed(name)
		if t == nil {
			continue
		}
		for _, field := range t.Fields.List {
			if id, ok := field.Type.(*ast.Ident); ok && len(field.Names) == 0 {
				embedded = append(embedded, id.Name)
			}
		}
	}
	return embedded
}
