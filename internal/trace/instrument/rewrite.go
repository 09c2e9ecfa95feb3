package instrument

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// unit is a package as the compiler gets it.
type unit struct {
	pkg    string            // import path
	linked string            // the same, but "main" for a command
	own    bool              // neither the standard library's nor a dependency's
	texts  map[string][]byte // by file name
}

// rewriting puts calls of the recorder into the source of one package.
type rewriting struct {
	unit
	name       string // of the package
	set        *token.FileSet
	files      []*source
	found      []event  // those that matched a function
	notes      []string // lines for every trace of the program
	directives []string // for the hook file
}

// hookFile is the file through which an instrumented package reaches the recorder.
const hookFile = "msgpath_hook.go"

// parse reads the package's files. Its error is the first syntax error.
func (u unit) parse() (*rewriting, error) {
	r := &rewriting{unit: u, set: token.NewFileSet()}
	for _, name := range slices.Sorted(maps.Keys(u.texts)) {
		file, err := parser.ParseFile(r.set, name, u.texts[name], parser.SkipObjectResolution|parser.ParseComments|parser.AllErrors)
		list, _ := errors.AsType[scanner.ErrorList](err)
		// Before Go 1.27 the parser rejects generic methods, but its tree of them is complete.
		if at := slices.IndexFunc(list, func(e *scanner.Error) bool { return e.Msg != "method must have no type parameters" }); at >= 0 {
			return nil, list[at]
		}
		r.files, r.name = append(r.files, &source{name: name, text: u.texts[name], file: file}), file.Name.Name
	}
	return r, nil
}

// instrument edits the package for all events but the broken ones.
func (r *rewriting) instrument(events, broken []event, per function) error {
	r.messages(per) // first, so that a message begins before the event of the same function
	here := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return !e.mayBeIn(r.pkg, r.name) || slices.Contains(broken, e) })
	for _, e := range broken {
		r.note("untraced", e.String(), "does not fit this version of its package")
	}
	wholes := make(map[string]event) // events in pieces, by type
	var errs []string
	r.functions(func(s *source, f *ast.FuncDecl) {
		at := slices.IndexFunc(here, func(e event) bool { return e.matches(f) }) // a user's come first
		if at < 0 {
			return
		}
		for _, e := range here {
			if e.matches(f) && !slices.Contains(r.found, e) {
				r.found = append(r.found, e)
			}
		}
		switch e := here[at]; {
		case e.inPieces() && r.hasStruct(receiver(f)):
			wholes[receiver(f)] = e
		case r.event(s, f, e):
		case e.user && e.pkg != "*":
			errs = append(errs, fmt.Sprintf("--event %s: it has no parameter or result of type []byte: name its bytes after a colon, as msgpath trace --events explains", e))
		case e.pkg != "*":
			r.note("untraced", e.String(), "has no parameter or result of type []byte")
		}
	})
	for _, e := range here {
		switch found := slices.Contains(r.found, e); {
		case found && e.isRequired():
			r.note("matched", e.String(), e.in(r.pkg).String())
		case found || e.pkg == "*" || e.optional:
		case e.user && e.pkg != "main": // its count would fall to 0, which a gate takes for an improvement
			errs = append(errs, fmt.Sprintf("--event %s: package %s has no such function: correct the name, or put ? before the event", e, r.pkg))
		case !e.user:
			r.note("untraced", e.String(), "is not in this version of its package")
		}
	}
	if len(errs) > 0 {
		return errors.New(strings.Join(errs, "\n"))
	}
	r.pieces(wholes)
	for _, s := range r.files {
		if r.own && len(r.found) > 0 && ast.IsGenerated(s.file) {
			r.note("generated", path.Join(r.pkg, filepath.Base(s.name)))
		}
	}
	if r.own {
		r.onlyField(events)
		r.noteImports()
		r.noteFiles()
	}
	r.noteCodecs(events)
	return nil
}

// changed returns the files that differ from the package's own, by name.
func (r *rewriting) changed() map[string][]byte {
	files := make(map[string][]byte)
	for _, s := range r.files {
		if len(s.edits) > 0 {
			files[s.name] = s.apply()
		}
	}
	if len(files)+len(r.notes)+len(r.directives) == 0 {
		return files
	}
	hook := "package " + r.name + "\n\nimport " + prefix + "unsafe \"unsafe\"\n\n" + entryPoints() + injected("hook.go.txt") + strings.Join(r.directives, "")
	if len(r.notes) > 0 {
		slices.Sort(r.notes)
		hook += "\nfunc init() { msgpath_Note(" + strconv.Quote(strings.Join(slices.Compact(r.notes), "\n")+"\n") + ") }\n"
	}
	files[hookFile] = []byte(hook)
	return files
}

// functions calls do with every function that may have more code in it.
func (r *rewriting) functions(do func(*source, *ast.FuncDecl)) {
	nosplit := func(c *ast.Comment) bool { return c.Text == "//go:nosplit" }
	for _, s := range r.files {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && (f.Doc == nil || !slices.ContainsFunc(f.Doc.List, nosplit)) {
				do(s, f)
			}
		}
	}
}

// event instruments one function. It returns false if its bytes are unknown.
func (r *rewriting) event(s *source, f *ast.FuncDecl, e event) bool {
	data := e.bytesOf(f)
	wrapper := e.pkg == "*" && !ast.IsGenerated(s.file) && (e.kind == "decode" || e.kind == "encode")
	switch {
	case data == "" || f.Body == nil && (f.Recv != nil || e.kind == "encode" || e.kind == meter || strings.Contains(data, "$")):
		return false
	case e.kind == meter:
		s.prepend(f.Body, "msgpath_Meter(int("+data[1:]+"))")
		return true
	}
	role := map[bool]string{true: "wrapper", false: "codec"}[wrapper]
	symbol := r.symbol(localName(f))
	if f.Body == nil {
		symbol = r.symbol("msgpath_" + f.Name.Name)
	}
	r.note("event", e.kind, symbol, role)
	r.noteInlinable(f)
	if data == "none" {
		return true
	}

	flags := map[string]int{
		"decode": recorder.Decode, "encode": recorder.Encode, "sign": recorder.AnySize, "verify": recorder.AnySize, "copy": recorder.NoRepeat,
		"read": recorder.AnySize, "write": recorder.AnySize,
	}[e.kind]
	if wrapper {
		flags |= recorder.Wrapper
	}
	if e.inPieces() { // of a type without room for state: each piece is an event
		flags |= recorder.NoRepeat
	}
	begin, label := fmt.Sprintf("msgpath_Begin(%d)", flags), r.label(e, symbol)
	end := func(call, n, bytes, key string) string {
		return fmt.Sprintf("msgpath_End(%s, %s, %d, %s, %s, %s)", call, label, flags, n, bytes, key)
	}
	var code, capture string
	if strings.Contains(data, "$in") { // the function may assign to it
		data, capture = strings.ReplaceAll(data, "$in", "msgpathIn"), "msgpathIn := "+firstParameter(f)+"; "
	}
	switch expr := strings.ReplaceAll(data[1:], "$metered", "msgpath_Metered()"); {
	case e.isUpdate(f):
		code = atExit(fmt.Sprintf("msgpathCall, msgpathBytes, msgpathKey, msgpathFrom := %s, %s, uint64(%s), uint64(%s)", begin, data, e.keyOf(f, data), firstParameter(f)),
			fmt.Sprintf("msgpath_EndUpdate(msgpathCall, %s, msgpathBytes, msgpathKey, msgpathFrom, uint64($0))", label))
	case data[0] == '+':
		code = atExit("msgpathCall, msgpathBefore := "+begin+", int64("+expr+")", end("msgpathCall", "int(int64("+expr+")-msgpathBefore)", "nil", "0"))
		if strings.Contains(data, "$metered") {
			s.meterWrites(f.Body)
		}
	case data[0] == '#':
		code = atExit("msgpathCall := "+begin, end("msgpathCall", "int("+expr+")", "nil", "0"))
	case e.kind == "encode" || strings.Contains(data, "$"):
		code = atExit("msgpathCall, msgpathKey := "+begin+", uint64("+e.keyOf(f, data)+")", "msgpathBytes := "+data+"; "+end("msgpathCall", "len(msgpathBytes)", "msgpathBytes", "msgpathKey"))
	default:
		wanted := "msgpath_Wanted(len(msgpathBytes))"
		if flags&recorder.AnySize != 0 {
			wanted = "len(msgpathBytes) > 0"
		}
		code = fmt.Sprintf("if msgpathBytes := %s; %s { defer %s }", data, wanted, end(begin, "len(msgpathBytes)", "msgpathBytes", e.keyOf(f, data)))
	}
	if code = capture + code; f.Body == nil {
		r.wrapAssembly(s, f, code)
	} else {
		s.prepend(f.Body, s.nameResults(f, code))
	}
	return true
}

// noteInlinable notes a function that returns a value and may be small enough to be inlined.
// Instrumented it never is, so the value may be on the heap only because of tracing.
func (r *rewriting) noteInlinable(f *ast.FuncDecl) {
	const budget = 100 // nodes; the compiler's is 80, of a more compact tree
	if f.Body == nil || f.Type.Results.NumFields() == 0 || isIdent(f.Type.Results.List[0].Type, "error") {
		return
	}
	nodes := 0
	for range ast.Preorder(f.Body) {
		nodes++
	}
	if nodes <= budget {
		r.note("inlinable", r.symbol(localName(f)))
	}
}

// atExit returns code that runs now, and defers more. The deferred function has no parameters,
// on which the linker of Go 1.24 and 1.25 crashes in the packages of the FIPS module.
func atExit(now, later string) string { return "{ " + now + "; defer func() { " + later + " }() }" }

// bytesOf returns the expression for the event's bytes in f, "" if there is none.
func (e event) bytesOf(f *ast.FuncDecl) string {
	data := e.data
	if in := firstParameter(f); strings.Contains(data, "$in") && in == "" || strings.Contains(data, "$stream") && (in == "" || in == bytesIn(f)) ||
		strings.Contains(data, "($in, $0)") && (in != bytesIn(f) || !returnsBytes(f)) { // another library's method of the same name
		data = ""
	}
	data = strings.ReplaceAll(data, "$stream", "$in")
	switch {
	case data != "":
		return data
	case e.kind == "encode" && returnsBytes(f):
		return "$0"
	}
	return inputOf(f)
}

// keyOf returns an expression for the input of f besides its bytes: keys, seeds, signatures, a
// compressor's level. A decode of the same bytes repeats the work whatever it decodes into.
func (e event) keyOf(f *ast.FuncDecl, data string) string {
	var inputs []string
	switch e.kind {
	case "hash", "sign", "verify":
		inputs = slices.Concat(namesIn(f.Recv, anyType), namesIn(f.Type.Params, anyType))
	case "compress":
		inputs = slices.Concat(namesIn(f.Recv, anyType), namesIn(f.Type.Params, func(t ast.Expr) bool { return !isBytes(t) }))
	}
	key := "0"
	for _, name := range inputs {
		if name != data {
			key = "msgpath_Key(" + key + ", " + name + ")"
		}
	}
	return key
}

// meterWrites adds the argument of each x.Write(b) in a function to $metered.
func (s *source) meterWrites(body *ast.BlockStmt) {
	ast.Inspect(body, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 1 {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Write" {
				s.put(call.Args[0].Pos(), "msgpath_written(")
				s.put(call.Args[0].End(), ")")
			}
		}
		return true
	})
}

// wrapAssembly gives the name of a function that is written in assembly to a wrapper. The
// assembly keeps its symbol, and the wrapper gets another.
func (r *rewriting) wrapAssembly(s *source, f *ast.FuncDecl, code string) {
	name := f.Name.Name
	call := "msgpath_asm_" + name + "(" + strings.Join(namesIn(f.Type.Params, anyType), ", ") + ")"
	if f.Type.Results.NumFields() > 0 {
		call = "return " + call
	}
	signature := strings.Join(strings.Fields(string(s.text[s.offset(f.Name.End()):s.offset(f.End())])), " ")
	s.put(f.Name.Pos(), "msgpath_asm_")
	s.put(f.End(), fmt.Sprintf("; func %s%s { %s; %s }", name, signature, code, call))
	r.directives = append(r.directives,
		fmt.Sprintf("//go:linkname msgpath_asm_%s %s\n", name, r.symbol(name)),
		fmt.Sprintf("//go:linkname %s %s\n", name, r.symbol("msgpath_"+name)))
}

// label returns a string literal that tells the analysis what an event's stacks count.
func (r *rewriting) label(e event, symbol string) string {
	fields := []string{e.kind, shortName(r.pkg), symbol}
	if e.inPieces() || e.isMeasured() {
		fields = append(fields, "stream")
	}
	if e.since > 1 {
		fields = append(fields, "recent")
	}
	if e.since > 2 {
		fields = append(fields, "format3")
	}
	return strconv.Quote(strings.Join(fields, "\t"))
}

// note adds a line to every trace of the program.
func (r *rewriting) note(fields ...string) { r.notes = append(r.notes, strings.Join(fields, "\t")) }

// symbol returns a name of the package as the linker writes it, without type arguments.
func (r *rewriting) symbol(local string) string {
	slash := strings.LastIndexByte(r.linked, '/') + 1
	return r.linked[:slash] + strings.ReplaceAll(r.linked[slash:], ".", "%2e") + "." + local
}
