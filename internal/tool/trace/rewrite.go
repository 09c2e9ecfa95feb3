package trace

import (
	"bytes"
	_ "embed" // the hook
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// hook is the file that an instrumented package gets: by it, functions reach the recorder
// without an import.
//
//go:embed recorder/hook.go.txt
var hook string

// finishers are the methods that end a whole of pieces.
var finishers = []string{"Sum", "Read", "Digest", "XOF", "Close", "Flush"}

// rewriting puts calls of the recorder into the source of one package. Nothing that it adds
// moves a line.
type rewriting struct {
	pkg   string // import path
	name  string // package name
	files map[string]*source
	notes []string // lines for every trace of the program
}

// source is one file and the texts that are put into it.
type source struct {
	text  []byte
	file  *ast.File
	start token.Pos
	edits []edit
}

type edit struct {
	at   int
	text string
}

func (s *source) put(at token.Pos, text string) {
	s.edits = append(s.edits, edit{int(at - s.start), text})
}

func (s *source) edited(at token.Pos) bool {
	return slices.ContainsFunc(s.edits, func(e edit) bool { return e.at == int(at-s.start) })
}

// rewrite returns the files of a package that change, by name, with the hook as a file of
// the name hookFile. It returns none for a package without events. Of an own package it
// also looks at what becomes of decoded messages.
func rewrite(pkg string, own bool, texts map[string][]byte, events []event) map[string][]byte {
	calls := func(name string) bool {
		for _, text := range texts {
			if bytes.Contains(text, []byte(name+"(")) {
				return true
			}
		}
		return false
	}
	var decodes []string
	for _, e := range events {
		if own && e.kind == "decode" && calls("."+e.name) {
			decodes = append(decodes, e.name)
		}
	}
	events = slices.DeleteFunc(slices.Clone(events), func(e event) bool { return !e.matchPackage(pkg) || e.pkg == "*" && !calls(" "+e.name) })
	if len(events)+len(decodes) == 0 {
		return nil
	}
	r := rewriting{pkg: pkg, files: make(map[string]*source)}
	set := token.NewFileSet()
	for name, text := range texts {
		file, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil // the compiler will say it better
		}
		r.files[name], r.name = &source{text: text, file: file, start: file.FileStart}, file.Name.Name
	}
	wholes := make(map[string]event) // events in pieces, by type
	found := make(map[event]bool)
	r.functions(func(s *source, f *ast.FuncDecl) {
		var e event
		for _, other := range slices.Backward(events) { // the first is a user's
			if other.matches(f) {
				e, found[other] = other, true
			}
		}
		if e.kind == "" {
			return
		}
		if e.inPieces() {
			wholes[receiver(f)] = e
		} else {
			r.event(s, f, e)
		}
	})
	for _, e := range events {
		if e.pkg != "*" && !found[e] {
			r.note("untraced", e, "is not in this version of its package")
		}
	}
	r.pieces(wholes)
	r.onlyField(set, decodes)

	changed := make(map[string][]byte)
	for name, s := range r.files {
		if len(s.edits) > 0 {
			changed[name] = s.apply()
		}
	}
	if len(changed)+len(r.notes) == 0 {
		return nil
	}
	text := "package " + r.name + "\n" + hook + "\nfunc init() {\n"
	slices.Sort(r.notes)
	for _, note := range slices.Compact(r.notes) {
		text += "\tmsgpathNotes = append(msgpathNotes, " + strconv.Quote(note) + ")\n"
	}
	changed[hookFile] = []byte(text + "}\n")
	return changed
}

// functions calls do with every function that has a body and may have more in it.
func (r *rewriting) functions(do func(*source, *ast.FuncDecl)) {
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		s := r.files[name]
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if ok && f.Body != nil && (f.Doc == nil || !slices.ContainsFunc(f.Doc.List, func(c *ast.Comment) bool { return c.Text == "//go:nosplit" })) {
				do(s, f)
			}
		}
	}
}

// matches reports whether f is the function of e. A function of any package must end with
// an error, and decode bytes or encode to them, as generated ones do.
func (e event) matches(f *ast.FuncDecl) bool {
	if e.name != f.Name.Name || e.recv != receiver(f) && (e.recv != "*" || f.Recv == nil) {
		return false
	}
	if e.pkg != "*" {
		return true
	}
	results := f.Type.Results
	if results == nil || !isIdent(results.List[len(results.List)-1].Type, "error") {
		return false
	}
	return e.data != "" && (!strings.Contains(e.data, "dAtA") || bytesIn(f.Type.Params) == "dAtA") ||
		e.kind == "encode" && isBytes(results.List[0].Type) || e.kind == "decode" && f.Type.Params.NumFields() == 1 && bytesIn(f.Type.Params) != ""
}

// event puts the recording of an event behind the opening brace of its function.
func (r *rewriting) event(s *source, f *ast.FuncDecl, e event) {
	data, atEnd := e.data, e.kind == "encode"
	if strings.Contains(data, "$in") {
		data = strings.ReplaceAll(data, "$in", firstParameter(f))
		if firstParameter(f) == "" { // some have a result of type []byte in place of a stream
			data = ""
		}
	}
	if data == "" && atEnd && f.Type.Results != nil && isBytes(f.Type.Results.List[0].Type) {
		data = "$0"
	} else if data == "" {
		data = bytesIn(f.Type.Params)
	}
	if data == "" {
		r.note("untraced", e, "has no parameter or result of type []byte")
		return
	}
	least := "msgpathMin"
	if e.kind == "sign" || e.kind == "verify" {
		least = "1" // what is signed is often a hash
	}
	record := fmt.Sprintf("msgpathEvent(%q, msgpathData(msgpathBytes), len(msgpathBytes), ", e.kind+" "+codec(r.pkg))
	if atEnd {
		data = s.nameResults(f, data)
		s.put(f.Body.Lbrace+1, fmt.Sprintf(" if msgpathOn { defer func(msgpathStart int64) { if msgpathBytes := %s; len(msgpathBytes) >= %s { %smsgpathStart) } }(msgpathNow()) };", data, least, record))
	} else {
		s.put(f.Body.Lbrace+1, fmt.Sprintf(" if msgpathOn { if msgpathBytes := %s; len(msgpathBytes) >= %s { defer %smsgpathNow()) } };", data, least, record))
	}
	r.note("event", event{kind: e.kind}, r.symbol(f))
}

// pieces instruments types whose methods are fed a piece at a time: each gets a field that
// adds the pieces up, until a method that finishes the whole.
func (r *rewriting) pieces(wholes map[string]event) {
	if len(wholes) == 0 {
		return
	}
	for _, s := range r.files {
		ast.Inspect(s.file, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			fields, ok := spec.Type.(*ast.StructType)
			if _, whole := wholes[spec.Name.Name]; ok && whole {
				end := fields.Fields.Closing
				separator := ";"
				if fields.Fields.NumFields() == 0 || bytes.ContainsRune(s.text[int(fields.Fields.List[len(fields.Fields.List)-1].End()-s.start):int(end-s.start)], '\n') {
					separator = ""
				}
				s.put(end, separator+" msgpathWhole [4]uint64 ")
			}
			return true
		})
	}
	r.functions(func(s *source, f *ast.FuncDecl) {
		e, ok := wholes[receiver(f)]
		if !ok || len(f.Recv.List[0].Names) == 0 {
			return
		}
		state := "msgpathState(&" + f.Recv.List[0].Names[0].Name + ".msgpathWhole)"
		kind := strconv.Quote(e.kind + " " + codec(r.pkg))
		switch name := f.Name.Name; {
		case name == e.name && name == "Read": // what is read is the work, and an error its end
			n := s.nameResults(f, "$0")
			err := s.nameResults(f, "$1")
			s.put(f.Body.Lbrace+1, fmt.Sprintf(" if msgpathOn { defer func(msgpathStart int64) { msgpathPiece(%s, msgpathData(%s), %s, msgpathStart); if %s != nil { msgpathWhole(%s, %s, msgpathNow()) } }(msgpathNow()) };",
				state, bytesIn(f.Type.Params), n, err, kind, state))
		case name == e.name:
			data := bytesIn(f.Type.Params)
			s.put(f.Body.Lbrace+1, fmt.Sprintf(" if msgpathOn { if len(%[2]s) < 64 { msgpathPiece(%[1]s, msgpathData(%[2]s), len(%[2]s), 0) } else { defer msgpathPiece(%[1]s, msgpathData(%[2]s), len(%[2]s), msgpathNow()) } };", state, data))
		case slices.Contains(finishers, name):
			s.put(f.Body.Lbrace+1, fmt.Sprintf(" if msgpathOn { defer msgpathWhole(%s, %s, msgpathNow()) };", kind, state))
			r.note("event", event{kind: e.kind}, r.symbol(f))
		case name == "Reset":
			s.put(f.Body.Lbrace+1, " *"+state+" = [4]uint64{};")
			r.note("event", event{kind: e.kind}, r.symbol(f)) // the Reset of some readers calls Read, whose events are part of it
		}
	})
}

// nameResults returns data with the names of the results in place of $0 and $1, and gives
// names to results that have none.
func (s *source) nameResults(f *ast.FuncDecl, data string) string {
	results := f.Type.Results
	if results == nil {
		return data
	}
	for i, field := range results.List {
		if len(field.Names) == 0 && !s.edited(field.Type.Pos()) {
			if !results.Opening.IsValid() {
				s.put(field.Type.Pos(), "(")
				s.put(field.Type.End(), ")")
			}
			s.put(field.Type.Pos(), fmt.Sprintf("msgpathResult%d ", i))
		}
		name := fmt.Sprintf("msgpathResult%d", i)
		if len(field.Names) > 0 && field.Names[0].Name != "_" {
			name = field.Names[0].Name
		} else if len(field.Names) > 0 && !s.edited(field.Names[0].Pos()) {
			s.put(field.Names[0].Pos(), name+" /*")
			s.put(field.Names[0].End(), "*/")
		}
		data = strings.ReplaceAll(data, "$"+strconv.Itoa(i), name)
	}
	return data
}

// apply returns the text with all edits in it.
func (s *source) apply() []byte {
	slices.SortStableFunc(s.edits, func(a, b edit) int { return a.at - b.at })
	var out []byte
	done := 0
	for _, e := range s.edits {
		out = append(append(out, s.text[done:e.at]...), e.text...)
		done = e.at
	}
	return append(out, s.text[done:]...)
}

// note adds a line to every trace of the program.
func (r *rewriting) note(name string, e event, text string) {
	about := e.kind
	if e.name != "" {
		about = e.String()
	}
	r.notes = append(r.notes, name+"\t"+about+"\t"+text)
}

// symbol returns the name of f as call chains have it.
func (r *rewriting) symbol(f *ast.FuncDecl) string {
	slash := strings.LastIndexByte(r.pkg, '/') + 1
	name := r.pkg[:slash] + strings.ReplaceAll(r.pkg[slash:], ".", "%2e")
	if r.name == "main" {
		name = "main"
	}
	if f.Recv != nil {
		t, star := f.Recv.List[0].Type, ""
		if pointer, ok := t.(*ast.StarExpr); ok {
			t, star = pointer.X, "*"
		}
		of := receiver(f)
		if _, plain := t.(*ast.Ident); !plain {
			of += "[...]" // generic
		}
		if star != "" {
			return name + ".(*" + of + ")." + f.Name.Name
		}
		name += "." + of
	}
	return name + "." + f.Name.Name
}

// receiver returns the type of a method without its star, "" for a function.
func receiver(f *ast.FuncDecl) string {
	if f.Recv == nil || len(f.Recv.List) == 0 {
		return ""
	}
	t := f.Recv.List[0].Type
	if star, ok := t.(*ast.StarExpr); ok {
		t = star.X
	}
	switch generic := t.(type) {
	case *ast.IndexExpr:
		t = generic.X
	case *ast.IndexListExpr:
		t = generic.X
	}
	if name, ok := t.(*ast.Ident); ok {
		return name.Name
	}
	return "?"
}

func isIdent(t ast.Expr, name string) bool {
	id, ok := t.(*ast.Ident)
	return ok && id.Name == name
}

func isBytes(t ast.Expr) bool {
	array, ok := t.(*ast.ArrayType)
	return ok && array.Len == nil && isIdent(array.Elt, "byte")
}

// firstParameter returns the name of the first parameter, "" for none.
func firstParameter(f *ast.FuncDecl) string {
	if p := f.Type.Params.List; len(p) > 0 && len(p[0].Names) > 0 && p[0].Names[0].Name != "_" {
		return p[0].Names[0].Name
	}
	return ""
}

// bytesIn returns the name of the first parameter of type []byte, "" for none.
func bytesIn(params *ast.FieldList) string {
	for _, p := range params.List {
		if isBytes(p.Type) && len(p.Names) > 0 && p.Names[0].Name != "_" {
			return p.Names[0].Name
		}
	}
	return ""
}
