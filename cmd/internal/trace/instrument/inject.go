package instrument

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"go/ast"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
	"github.com/msgpath/msgpath/internal/trace/recorder/tracefile"
)

//go:embed inject
var injectFiles embed.FS

func injectedText(name string) string { return string(must(injectFiles.ReadFile("inject/" + name))) }

// injectedPrefix keeps injected names from colliding with the names of the package that they are injected into.
const injectedPrefix = "msgpath_"

// hostNames are the names that package recorder uses from recorder/host.go. In a traced build, the files in inject/
// declare them in place of that file.
var hostNames = []string{
	"load", "store", "add", "swapIf", "yield", "reschedule", "clock", "onExit", "movesAreCounted",
	"countAllocations", "callerFile", "callStack", "frameAt", "goroutine", "fingerprint", "fingerprintValue",
	"fingerprintTarget", "identityOf", "typeName", "writeTo",
}

// A guest is a package of ours that is compiled into another package, its host.
type guest struct {
	files []*source
	names []string // the package's top-level names
}

func loadGuest(files fs.FS, extraNames ...string) guest {
	g := guest{names: extraNames}
	entries := must(fs.ReadDir(files, "."))
	for _, entry := range entries {
		text := must(fs.ReadFile(files, entry.Name()))
		file := must(edit.Parse(entry.Name(), text))
		g.files = append(g.files, &source{File: file})
		g.names = append(g.names, topLevelNames(file.Syntax)...)
	}
	return g
}

// must returns value, or panics if err is not nil. It is for reading and parsing embedded files, which cannot fail.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func topLevelNames(file *ast.File) (names []string) {
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			if f.Recv == nil {
				names = append(names, f.Name.Name)
			}
			continue
		}
		for _, spec := range d.(*ast.GenDecl).Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, id := range spec.Names {
					names = append(names, id.Name)
				}
			}
		}
	}
	return names
}

// guestImport matches the imports that a guest loses, because it is compiled into os or runtime.
var guestImport = regexp.MustCompile(`(?m)^\t"(os|.*/recorder)"$`)

// rewriteFor returns the guest's file s as a file of package host. Every identifier that is spelled like a
// top-level name of the guest gets the injectedPrefix. That also renames some fields and locals, which is harmless.
func (g guest) rewriteFor(host string, s *source) []byte {
	text := guestImport.ReplaceAll(s.Text, nil)
	text = bytes.Replace(text, []byte("package "+s.Syntax.Name.Name), []byte("package "+host), 1)
	var tokens scanner.Scanner
	file := token.NewFileSet().AddFile(s.Name, -1, len(text))
	tokens.Init(file, text, nil, 0)
	var out []byte
	copied := 0     // offset in text up to which out is complete
	qualifier := "" // the package name before the current identifier, if there is one
	for {
		pos, tok, name := tokens.Scan()
		if tok == token.EOF {
			return append(out, text[copied:]...)
		}
		if tok != token.IDENT {
			continue
		}
		at := file.Offset(pos)
		isQualifier := slices.Contains([]string{"os", "recorder", "unsafe", "syscall", "time"}, name) &&
			text[at+len(name)] == '.'
		switch {
		case isQualifier && (name == "os" || name == "recorder"):
			out = append(out, text[copied:at]...)
			copied = at + len(name) + 1
		case qualifier == "recorder" || qualifier == "" && slices.Contains(g.names, name):
			out = append(append(out, text[copied:at]...), injectedPrefix...)
			copied = at
		}
		qualifier = ""
		if isQualifier {
			qualifier = name
		}
	}
}

var recorderGuest = sync.OnceValue(func() guest { return loadGuest(recorder.Source, hostNames...) })

// signatureReplacer rewrites a signature of the recorder for another package. That package lacks the recorder's
// constants, and its version of Go may predate the type any.
var signatureReplacer = strings.NewReplacer("WholeWords", strconv.Itoa(recorder.WholeWords),
	"CallWords", strconv.Itoa(recorder.CallWords), " any", " interface{}")

// forEachRecorderExport calls do with the name and signature of each exported function of the recorder.
func forEachRecorderExport(do func(name, signature string)) {
	for _, s := range recorderGuest().files {
		for _, d := range s.Syntax.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.IsExported() {
				signature := string(s.Text[s.Offset(f.Name.End()):s.Offset(f.Body.Lbrace)])
				do(injectedPrefix+f.Name.Name, signatureReplacer.Replace(signature))
			}
		}
	}
}

// recorderDecls returns declarations of the recorder's exported functions for a package other than runtime.
// The directive go:noescape keeps the compiler from moving a value to the heap only because it is passed to the
// recorder.
func recorderDecls() string {
	var text strings.Builder
	forEachRecorderExport(func(name, signature string) {
		// These three functions retain their arguments.
		if name != injectedPrefix+"Start" && name != injectedPrefix+"Note" && name != injectedPrefix+"OwnFile" {
			text.WriteString("//go:noescape\n")
		}
		fmt.Fprintf(&text, "//go:linkname %[1]s runtime.%[1]s\nfunc %[1]s%s\n\n", name, signature)
	})
	return text.String()
}

// runtimeFiles returns the files that are added to package runtime or edited in it.
func (r *rewriter) runtimeFiles() (map[string][]byte, error) {
	at := slices.IndexFunc(r.files, func(s *source) bool { return s.structNamed("g") != nil })
	if at < 0 {
		return nil, errors.New("the runtime has no struct g")
	}
	s := r.files[at]
	s.addField(s.structNamed("g"), "msgpath msgpath_local")
	hostText := injectedText("runtime.go.txt")
	forEachRecorderExport(func(name, _ string) { hostText += "\n//go:linkname " + name + "\n" })
	files := map[string][]byte{s.Name: s.Bytes(), "msgpath_host.go": []byte(hostText), "msgpath_moves.go": []byte(injectedText("nomoves.go.txt"))}
	files["msgpath_allocs.go"] = []byte(injectedText("noallocs.go.txt"))
	files["msgpath_hooks.go"] = []byte(injectedText("hooks.go.txt"))
	r.forEachFunc(func(s *source, f *ast.FuncDecl) {
		switch name := edit.FuncName(f); {
		case name == "preMallocgcDebug" && firstParameter(f) == "size":
			s.prepend(f.Body, "msgpath_allocating(size)")
			files[s.Name] = s.Bytes()
			files["msgpath_allocs.go"] = []byte(injectedText("allocs.go.txt"))
		case name == "clearpools":
			s.prepend(f.Body, "poolcleanup := msgpath_unlessBenchmark(poolcleanup)")
			files[s.Name] = s.Bytes()
		}
	})
	if r.countsMoves() {
		files["msgpath_moves.go"] = []byte(injectedText("moves.go.txt"))
	}
	for _, s := range recorderGuest().files {
		files[injectedPrefix+s.Name] = recorderGuest().rewriteFor("runtime", s)
	}
	return files, nil
}

// countsMoves reports whether the runtime gets the memmove that counts copies. u must be package runtime.
func (u unit) countsMoves() bool {
	for name := range u.texts {
		if filepath.Base(name) == "stubs.go" {
			return memmoveReplacement(filepath.Dir(name)) != nil
		}
	}
	return false
}

// osFiles returns the files that are added to package os.
func osFiles(goos string) map[string][]byte {
	startText := "package os\n\nimport _ \"unsafe\"\n\n" + recorderDecls() +
		fmt.Sprintf(injectedText("os.go.txt"), recorder.MaxSize)
	mapFile := "map_unix.go"
	switch goos {
	case "windows":
		mapFile = "map_windows.go"
	case "plan9", "js", "wasip1":
		mapFile = ""
		startText += injectedText("nomap.go.txt")
	}
	files := map[string][]byte{"msgpath_start.go": []byte(startText)}
	g := loadGuest(tracefile.Source)
	for _, s := range g.files {
		if !strings.HasPrefix(s.Name, "map_") || s.Name == mapFile {
			files[injectedPrefix+s.Name] = g.rewriteFor("os", s)
		}
	}
	return files
}

// The oldest and the newest release of Go whose runtime the recorder has been tested with. A later release is
// instrumented too. Its memmove might be replaced incorrectly and still compile, so with such a release the caller
// must run a traced program and verify the counts.
const (
	Oldest = "go1.24"
	Newest = "go1.27"
)

// CountsCopies reports whether traced programs count copies on a platform, which needs a replacement for memmove.
func CountsCopies(goos, goarch string) bool {
	return goos != "plan9" && (goarch == "amd64" || goarch == "arm64")
}

var memmoveHeader = regexp.MustCompile(`(?m)^TEXT (runtime)?·memmove<ABIInternal>\(SB\)`)

// countingMemmove returns the assembly that replaces the runtime's memmove_GOARCH.s, or nil if
// copies cannot be counted on this platform, or the original is not of the expected form.
func countingMemmove(goos, goarch, original string) []byte {
	text, err := os.ReadFile(original)
	if err != nil || !CountsCopies(goos, goarch) || len(memmoveHeader.FindAll(text, -1)) != 1 {
		return nil
	}
	text = memmoveHeader.ReplaceAllLiteral(text, []byte("TEXT runtime·msgpath_memmove<ABIInternal>(SB)"))
	return append(text, injectedText("memmove_"+goarch+".s.txt")...)
}
