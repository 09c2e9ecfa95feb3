package instrument

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	kinds "github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// unit is a package as the compiler gets it.
type unit struct {
	pkg     string            // import path
	linked  string            // the same, but "main" for a command
	own     bool              // neither the standard library's nor a dependency's
	texts   map[string][]byte // by file name, which for a replacement is that of the original
	overlay overlay
	hooked  map[string][]byte // the files that the hooks of the aliasing check have edited or added
}

// rewriting puts calls of the recorder into the source of one package.
type rewriting struct {
	unit
	name       string // of the package
	files      []*source
	found      []event  // those that matched a function
	notes      []string // lines for every trace of the program
	directives []string // for the hook file
}

// hookFile is the file through which an instrumented package reaches the recorder.
const hookFile = "msgpath_hook.go"

// parse reads the package's files. Its error is the first syntax error.
func (u unit) parse() (*rewriting, error) {
	r := &rewriting{unit: u}
	for _, name := range slices.Sorted(maps.Keys(u.texts)) {
		file, err := edit.Parse(name, u.texts[name])
		if err != nil {
			return nil, err
		}
		r.files = append(r.files, &source{File: file})
		r.name = file.Syntax.Name.Name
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
			if e.matches(f) {
				r.markFound(e)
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
	r.shapes(slices.Concat(here, broken), broken)
	if r.own {
		r.noteGenerated()
		r.onlyField(events)
		r.noteImports()
		r.noteFiles()
	}
	r.noteCodecs(events)
	return nil
}

func (r *rewriting) markFound(e event) {
	if !slices.Contains(r.found, e) {
		r.found = append(r.found, e)
	}
}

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

// changed returns the files that differ from the package's own, by name.
func (r *rewriting) changed() map[string][]byte {
	files := make(map[string][]byte)
	for _, s := range r.files {
		if s.Edited() {
			files[s.Name] = s.Bytes()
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
		for _, d := range s.Syntax.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && (f.Doc == nil || !slices.ContainsFunc(f.Doc.List, nosplit)) {
				do(s, f)
			}
		}
	}
}

// event instruments one function. It returns false if its bytes are unknown, or out of reach.
func (r *rewriting) event(s *source, f *ast.FuncDecl, e event) bool {
	x, known := e.bytesOf(f)
	isAssembly := f.Body == nil
	switch {
	case !known || isAssembly && !e.canWrap(f, x):
		return false
	case e.isMeter:
		s.prepend(f.Body, "msgpath_Meter(int("+x.code+"))")
		return true
	}

	role, flags := recorder.RoleCodec, e.flags()
	switch isHandWritten := e.isCodec() && !ast.IsGenerated(s.Syntax); {
	case isHandWritten && e.isShape && r.own:
		role = recorder.RoleOwnWrapper
		flags |= recorder.OwnWrapper
	case isHandWritten && (e.isShape || e.pkg == "*"):
		role = recorder.RoleWrapper
		flags |= recorder.Wrapper
	}
	if s.needsShell(f, e) {
		flags |= recorder.Undeferred
	}
	symbol := r.symbol(edit.FuncName(f))
	if isAssembly {
		symbol = r.symbol("msgpath_" + f.Name.Name)
	}
	r.noteRole(e, symbol, role)
	if !e.isSinceFour() {
		r.noteInlinable(f)
	}
	if x.form == formNone {
		return true
	}

	p := e.probe(f, x, r.label(e, symbol), flags)
	if x.usesInput {
		p = p.after(inputCopy + " := " + cmp.Or(x.input, firstParameter(f)))
	}
	if isAssembly {
		r.wrapAssembly(s, f, p.deferred())
		return true
	}
	if x.form == formOffset && x.usesMeter {
		s.meterWrites(f.Body)
	}
	s.attach(f, e, p)
	return true
}

// canWrap reports whether [rewriting.wrapAssembly] can count a function without a body. It has
// only the function's named parameters.
func (e event) canWrap(f *ast.FuncDecl, x expression) bool {
	hasPlaceholders := x.usesInput || x.usesResults || x.usesMeter
	return f.Recv == nil && e.kind != kinds.Encode && !e.isMeter && !hasPlaceholders
}

// flags returns what the recorder must know about an event.
func (e event) flags() (flags int) {
	switch e.kind {
	case kinds.Decode:
		flags = recorder.Decode
	case kinds.Encode:
		flags = recorder.Encode
	case kinds.Copy:
		flags = recorder.NoRepeat
	case kinds.Sign, kinds.Verify, kinds.Read, kinds.Write:
		flags = recorder.AnySize
	}
	if e.isSinceFour() {
		flags |= recorder.SinceFour
	}
	if e.inPieces() { // of a type without room for state: each piece is an event
		flags |= recorder.NoRepeat
	}
	return flags
}

// probe returns the statements that count a call of f, whose bytes x gives.
func (e event) probe(f *ast.FuncDecl, x expression, label string, flags int) (p probe) {
	value := x.expanded()
	key := e.keyOf(f, value)
	allFlags := strconv.Itoa(flags)
	if x.mayBeUnsized {
		p = p.after(fmt.Sprintf("msgpathFlags := %d | msgpath_StreamFlags(%s)", flags, inputCopy))
		allFlags = "msgpathFlags"
	}
	begin := "msgpath_Begin(" + allFlags + ")"
	end := func(call, n, bytes, key string) string {
		return fmt.Sprintf("msgpath_End(%s, %s, %s, %s, %s, %s)", call, label, allFlags, n, bytes, key)
	}
	switch {
	case e.isUpdate(f):
		p.entry = fmt.Sprintf("msgpathCall, msgpathBytes, msgpathKey, msgpathFrom := %s, %s, uint64(%s), uint64(%s)", begin, value, key, firstParameter(f))
		p.exit = fmt.Sprintf("msgpath_EndUpdate(msgpathCall, %s, msgpathBytes, msgpathKey, msgpathFrom, uint64($0))", label)
	case x.form == formOffset:
		p.entry = "msgpathCall, msgpathBefore := " + begin + ", int64(" + value + ")"
		p.exit = end("msgpathCall", "int(int64("+value+")-msgpathBefore)", "nil", "0")
		if x.mayBeUnsized && returnsError(f) { // the call that finds the end of a stream has decoded nothing
			p.exit = fmt.Sprintf("if $%d != nil { msgpathFlags &^= %d }; %s", f.Type.Results.NumFields()-1, recorder.Unsized, p.exit)
		}
	case x.form == formNumber:
		p.entry = "msgpathCall := " + begin
		p.exit = end("msgpathCall", "int("+value+")", "nil", "0")
	case e.kind == kinds.Encode || x.usesResults: // the bytes exist only once the function returns
		p.entry = "msgpathCall, msgpathKey := " + begin + ", uint64(" + key + ")"
		p.exit = "msgpathBytes := " + value + "; " + end("msgpathCall", "len(msgpathBytes)", "msgpath_readOnly(msgpathBytes)", "msgpathKey")
	default:
		p.entry = fmt.Sprintf("msgpathCall, msgpathBytes, msgpathKey := %s, %s, uint64(%s)", begin, value, key)
		p.exit = end("msgpathCall", "len(msgpathBytes)", "msgpath_readOnly(msgpathBytes)", "msgpathKey")
		wanted := "msgpath_Wanted(len(msgpathBytes))"
		if flags&recorder.AnySize != 0 {
			wanted = "len(msgpathBytes) > 0"
		}
		p.shortcut = fmt.Sprintf("if msgpathBytes := %s; %s { defer %s }", value, wanted, end(begin, "len(msgpathBytes)", "msgpath_readOnly(msgpathBytes)", key))
	}
	return p
}

// noteInlinable notes a function that returns a value and may be small enough to be inlined.
// Without a shell it never is, so the value may be on the heap only because of tracing. The note does not
// depend on the shell, which keeps the steady counts in the locks of format 3.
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
		r.note("inlinable", r.symbol(edit.FuncName(f)))
	}
}

// keyOf returns an expression for the input of f besides its bytes: keys, seeds, signatures, a
// compressor's level. A decode of the same bytes repeats the work whatever it decodes into.
func (e event) keyOf(f *ast.FuncDecl, data string) string {
	var inputs []string
	switch e.kind {
	case kinds.Hash, kinds.Sign, kinds.Verify:
		inputs = slices.Concat(namesIn(f.Recv, anyType), namesIn(f.Type.Params, anyType))
	case kinds.Compress:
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
				s.Insert(call.Args[0].Pos(), "msgpath_written(")
				s.Insert(call.Args[0].End(), ")")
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
	signature := strings.Join(strings.Fields(string(s.Text[s.Offset(f.Name.End()):s.Offset(f.End())])), " ")
	s.Insert(f.Name.Pos(), "msgpath_asm_")
	s.Insert(f.End(), fmt.Sprintf("; func %s%s { %s; %s }", name, signature, code, call))
	r.directives = append(r.directives,
		fmt.Sprintf("//go:linkname msgpath_asm_%s %s\n", name, r.symbol(name)),
		fmt.Sprintf("//go:linkname %s %s\n", name, r.symbol("msgpath_"+name)))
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

// note adds a line to every trace of the program.
func (r *rewriting) note(fields ...string) { r.notes = append(r.notes, strings.Join(fields, "\t")) }

// symbol returns a name of the package as the linker writes it, without type arguments.
func (r *rewriting) symbol(local string) string {
	slash := strings.LastIndexByte(r.linked, '/') + 1
	return r.linked[:slash] + strings.ReplaceAll(r.linked[slash:], ".", "%2e") + "." + local
}
