package analysis

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/msgpath/msgpath/internal/trace/shell"
)

// Location is a source line and its function.
type Location struct {
	Function string // as relay.(*Topic).validate; a function literal has the name of the function around it
	Line     string // as relay/validate.go:86, without the path of the main module
}

// Frame is one call of a stack.
type Frame struct {
	Location
	Symbol string // the function with its package's path, as the linker names it
	File   string // as the compiler saw it
	Number int    // of the line
	Own    bool   // in an own module

	pkg     string // import path
	source  string // as example.org/relay/validate.go:86
	literal bool   // in a function literal
}

// standard reports whether the frame is in the standard library.
func (f Frame) standard() bool {
	first, _, _ := strings.Cut(f.pkg, "/")
	return !f.Own && !strings.Contains(first, ".")
}

// build is the build information that each Go program carries.
type build struct {
	settings map[string]string // of the go command, as GOOS
	modules  map[string]bool   // by path: whether it is the user's own
	main     string            // path of the main module
	command  string            // import path of the main package
	replaced string            // the module that a line => is about
}

func newBuild() build {
	return build{settings: make(map[string]string), modules: make(map[string]bool)}
}

// parseLine reads the fields of one line. Own modules are the main module and those that stand
// in a directory beside it.
func (b *build) parseLine(fields []string) {
	get := func(i int) string { return slices.Concat(fields, []string{"", "", ""})[i] }
	switch fields[0] {
	case "path":
		b.command = get(1)
	case "mod":
		b.main, b.modules[get(1)] = get(1), true
	case "dep":
		b.modules[get(1)] = get(2) == "(devel)" || get(2) == ""
		b.replaced = get(1) // by the next line, if it begins with =>
	case "=>":
		b.modules[b.replaced] = get(2) == "(devel)" || get(2) == ""
	case "build":
		name, value, _ := strings.Cut(get(1), "=")
		b.settings[name] = value
	}
}

var (
	functionLiteral = regexp.MustCompile(`(\.(func|gowrap|deferwrap)?\d+|-range\d+|-fm)+$`)
	typeArguments   = regexp.MustCompile(`\[.*\]`)
	escaped         = regexp.MustCompile(`%[0-9a-f]{2}`)
)

// unescape returns a name as it stands in the source: the linker writes the dot of the
// package gopkg.in/yaml.v3 as %2e.
func unescape(name string) string {
	return escaped.ReplaceAllStringFunc(name, func(code string) string {
		c, _ := strconv.ParseUint(code[1:], 16, 8) // the pattern has two digits
		return string([]byte{byte(c)})
	})
}

// printable replaces what a terminal would not show as itself. It is not escape.Line, because its results are
// the names in users' lock files, and must stay as they are.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return '?'
		}
		return c
	}, text)
}

// word returns a name without spaces, as all names in a record are.
func word(name string) string {
	if name = printable(strings.Join(strings.Fields(name), "-")); name == "" {
		return "?"
	}
	return name
}

// frame describes a call in the function with a symbol.
func (b *build) frame(symbol, file string, line int) Frame {
	symbol = typeArguments.ReplaceAllString(shell.Original(symbol), "[...]")
	last := strings.LastIndexByte(symbol, '/') + 1
	pkg, _, _ := strings.Cut(symbol[last:], ".")
	function := functionLiteral.ReplaceAllString(symbol[last:], "")
	f := Frame{
		Symbol: symbol, File: file, Number: line, pkg: strings.TrimSuffix(unescape(symbol[:last]+pkg), "_test"),
		literal: function != symbol[last:] && !strings.Contains(symbol[last+len(function):], "-range"),
	}
	if i := strings.LastIndex(function, ".(*"); i > len(pkg) { // a literal of the last method, which was inlined into the first
		function = pkg + function[i:]
	}
	f.Function = word(unescape(strings.Replace(function, ".msgpath_", ".", 1))) // the wrapper of a function in assembly
	if f.pkg == "main" || f.pkg == "command-line-arguments" {
		f.Own, f.pkg = true, b.command
	}
	b.locate(&f)
	return f
}

// locate names the line of a frame by its package, and tells from the modules whether it is own.
func (b *build) locate(f *Frame) {
	module := f.pkg // or a parent directory
	for _, known := b.modules[module]; !known && module != ""; _, known = b.modules[module] {
		module = module[:max(0, strings.LastIndexByte(module, '/'))]
	}
	if module != "" {
		f.Own = b.modules[module]
	}
	f.source = printable(path.Join(f.pkg, f.File[strings.LastIndexAny(f.File, `/\`)+1:])) + ":" + strconv.Itoa(f.Number)
	f.Line = strings.TrimPrefix(f.source, "command-line-arguments/") // of go run FILE
	if module != "" && module == b.main {
		f.Line = strings.TrimPrefix(strings.TrimPrefix(f.source, module), "/")
	}
}

// inOwnFile corrects a frame whose file the build has noted as own. The modules do not always tell:
// the build information of a test binary lists only the main module.
func (n *notes) inOwnFile(f Frame) Frame {
	if file, own := n.files[printable(f.File)]; own {
		f.pkg = file.pkg
		n.locate(&f)
		f.Own = true
	}
	return f
}

// source returns the values of [Trace.Texts] and [Trace.Fingerprints].
func (f *file) source() (texts, fingerprints map[string]string) {
	texts, fingerprints = make(map[string]string), make(map[string]string)
	for at, text := range f.texts {
		texts[f.notes.inOwnFile(Frame{File: at.file, Number: at.line}).Line] = text
	}
	for name, file := range f.notes.files {
		fingerprints[strings.TrimSuffix(f.notes.inOwnFile(Frame{File: name}).Line, ":0")] = file.fingerprints
	}
	return texts, fingerprints
}

// named replaces a major version in the function's name, as in v4.(*Reader).Read, with the name of
// the package. Format 1 keeps the version, which its locks have.
func (f Frame) named() Frame {
	if name, rest, _ := strings.Cut(f.Function, "."); name == path.Base(f.pkg) {
		f.Function = word(shortName(f.pkg)) + "." + rest
	}
	return f
}

// describeCalls makes a frame of each call. When a library's function with a literal is inlined,
// as sync.OnceFunc or an iterator, the literal is named after the caller. Its file tells whose it is.
func (f *file) describeCalls() {
	standard, mine := "", make(map[string]bool) // the directory above runtime; directories of own functions
	for _, calls := range f.calls {
		for i, c := range calls {
			calls[i].frame = f.notes.inOwnFile(f.notes.frame(c.symbol, c.file, c.line).named())
			if c.symbol == "runtime.goexit" || c.symbol == "runtime.main" {
				standard = strings.TrimSuffix(path.Dir(c.file), "runtime")
			}
			_, noted := f.notes.files[printable(c.file)]
			mine[path.Dir(c.file)] = mine[path.Dir(c.file)] || noted || calls[i].frame.Own && !calls[i].frame.literal
		}
	}
	for _, calls := range f.calls {
		for i, c := range calls {
			if !c.frame.Own || !c.frame.literal || mine[path.Dir(c.file)] {
				continue
			}
			if pkg := f.notes.libraryIn(path.Dir(c.file), standard); pkg != "" {
				name := c.frame.Function[strings.LastIndexByte(strings.TrimSuffix(c.frame.Function, "[...]"), '.')+1:]
				symbol := path.Join(path.Dir(pkg), strings.ReplaceAll(path.Base(pkg), ".", "%2e")) + "." + name + ".func1"
				calls[i].frame = f.notes.frame(symbol, c.file, c.line).named()
			}
		}
	}
}

var moduleDirectory = regexp.MustCompile(`^(?:.*/pkg/mod/)?(.*)@v[^/]*(.*)$`)

// libraryIn returns the package in a directory of the standard library or the module cache, and ""
// for any other. With -trimpath, standard is "" and directories are import paths.
func (b *build) libraryIn(dir, standard string) string {
	if m := moduleDirectory.FindStringSubmatch(dir); m != nil {
		return m[1] + m[2]
	}
	pkg, ok := strings.CutPrefix(dir, standard)
	if first, _, _ := strings.Cut(pkg, "/"); !ok || first == "" || strings.Contains(first, ".") || strings.HasPrefix(pkg+"/", b.main+"/") {
		return ""
	}
	return pkg
}
