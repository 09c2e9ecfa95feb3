package instrument

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"maps"
	"slices"
	"strconv"
	"strings"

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
	for _, s := range r.files {
		for _, d := range s.Syntax.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && !hasDirective(f, "//go:nosplit") {
				do(s, f)
			}
		}
	}
}

// event instruments one function. It returns false if its bytes are unknown, or out of reach.
func (r *rewriting) event(s *source, f *ast.FuncDecl, e event) bool {
	x, known := e.bytesOf(f)
	isAssembly := f.Body == nil
	isOutOfReach := isAssembly && !e.canWrap(f, x)
	switch {
	case !known || isOutOfReach:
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
	r.attach(s, f, e, p)
	return true
}

// symbol returns a name of the package as the linker writes it, without type arguments.
func (r *rewriting) symbol(local string) string {
	slash := strings.LastIndexByte(r.linked, '/') + 1
	return r.linked[:slash] + strings.ReplaceAll(r.linked[slash:], ".", "%2e") + "." + local
}
