package instrument

import (
	"go/ast"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// A methodSet has the methods of one type, by name.
type methodSet map[string]*ast.FuncDecl

// instrumentHashes instruments the types that implement hash.Hash. It skips a type if isListed reports that an
// event already names one of the methods to be instrumented.
//
// Unlike in [rewriter.instrumentPiecewiseTypes], the types get no extra field to accumulate their writes in. A field
// would change the size of their allocations, and break a conversion or an unkeyed literal in another package. The
// recorder looks up its state for a hash by the hash's address instead.
func (r *rewriter) instrumentHashes(e event, isListed func(*ast.FuncDecl) bool) {
	// The keys are all the methods to instrument. The value is true if all those of the type can pass the hash's address.
	hasAddressByMethod := make(map[*ast.FuncDecl]bool)
	for _, methods := range r.hashTypes() {
		maps.DeleteFunc(methods, func(name string, f *ast.FuncDecl) bool {
			needsProbe := name == "Write" || name == "WriteString" || name == "Reset" || e.isFinisher(name)
			return !needsProbe || f.Body == nil
		})
		probed := slices.Collect(maps.Values(methods))
		if slices.ContainsFunc(probed, isListed) {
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
		address := "nil"
		if hasAddress {
			address = first(namesIn(f.Recv, anyType))
		}
		symbol := r.symbol(edit.FuncName(f))
		p := e.pieceProbe(f, "msgpathWhole", r.label(e, symbol))
		if p == (probe{}) {
			return
		}
		if strings.HasPrefix(f.Name.Name, "Write") {
			p = probe{entry: p.entry, exit: p.exit + "; msgpath_Fed(" + address + ")"}
		}
		r.markMatched(e)
		r.noteRole(e, symbol, recorder.RoleStream)
		r.attach(s, f, e, p.withSetUp("msgpathWhole := msgpath_WholeOf("+address+")"))
	})
}

// lacksAddress reports whether code in the method f cannot get the address of the hash, because the receiver is a
// value or has no name.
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
		// Include promoted methods, because variants of a hash often share Write: type digest32 struct{ digest }.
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

// embeddedIn returns the names of the package's types that the struct type name embeds by value.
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
