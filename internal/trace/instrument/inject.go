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

	"github.com/msgpath/msgpath/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/trace/recorder"
	"github.com/msgpath/msgpath/internal/trace/recorder/tracefile"
)

//go:embed inject
var injectFiles embed.FS

func injected(name string) string { return string(must(injectFiles.ReadFile("inject/" + name))) }

// prefix keeps injected names apart from those of their host.
const prefix = "msgpath_"

// hostNames are what the recorder uses of host.go, which inject/ replaces.
var hostNames = []string{
	"load", "store", "add", "swapIf", "yield", "reschedule", "clock", "onExit", "movesAreCounted",
	"countAllocations", "callerFile", "callStack", "frameAt", "goroutine", "fingerprint", "fingerprintValue",
	"fingerprintTarget", "identityOf", "typeName", "writeTo",
}

// guest is a package of ours that is compiled into another.
type guest struct {
	files []*source
	names []string // declared at its top level
}

func loadGuest(files fs.FS, extraNames ...string) guest {
	g := guest{names: extraNames}
	entries := must(fs.ReadDir(files, "."))
	for _, entry := range entries {
		text := must(fs.ReadFile(files, entry.Name()))
		file := must(edit.Parse(entry.Name(), text))
		g.files = append(g.files, &source{File: file})
		g.names = append(g.names, declaredIn(file.Syntax)...)
	}
	return g
}

// must is for reading the files that are embedded in this program, which exist and compile.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func declaredIn(file *ast.File) (names []string) {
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

var guestImport = regexp.MustCompile(`(?m)^\t"(os|.*/recorder)"$`)

// into returns a file of the guest as a file of package host. Every identifier that is spelled
// like a top-level name gets the prefix, which is harmless for fields and locals.
func (g guest) into(host string, s *source) []byte {
	text := guestImport.ReplaceAll(s.Text, nil)
	text = bytes.Replace(text, []byte("package "+s.Syntax.Name.Name), []byte("package "+host), 1)
	var tokens scanner.Scanner
	file := token.NewFileSet().AddFile(s.Name, -1, len(text))
	tokens.Init(file, text, nil, 0)
	var out []byte
	done, qualifier := 0, ""
	for {
		pos, tok, name := tokens.Scan()
		if tok == token.EOF {
			return append(out, text[done:]...)
		}
		if tok != token.IDENT {
			continue
		}
		at := file.Offset(pos)
		qualifies := slices.Contains([]string{"os", "recorder", "unsafe", "syscall", "time"}, name) && text[at+len(name)] == '.'
		switch {
		case qualifies && (name == "os" || name == "recorder"):
			out, done = append(out, text[done:at]...), at+len(name)+1
		case qualifier == "recorder" || qualifier == "" && slices.Contains(g.names, name):
			out, done = append(append(out, text[done:at]...), prefix...), at
		}
		if qualifier = ""; qualifies {
			qualifier = name
		}
	}
}

var recorderGuest = sync.OnceValue(func() guest { return loadGuest(recorder.Source, hostNames...) })

// predeclared rewrites a signature of the recorder for a host, which may be written in a version of Go without any.
var predeclared = strings.NewReplacer("WholeWords", strconv.Itoa(recorder.WholeWords), "CallWords", strconv.Itoa(recorder.CallWords), " any", " interface{}")

// exported calls do with the name and signature of each exported function of the recorder.
func exported(do func(name, signature string)) {
	for _, s := range recorderGuest().files {
		for _, d := range s.Syntax.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.IsExported() {
				signature := string(s.Text[s.Offset(f.Name.End()):s.Offset(f.Body.Lbrace)])
				do(prefix+f.Name.Name, predeclared.Replace(signature))
			}
		}
	}
}

// entryPoints declares the recorder's exported functions in a package other than runtime.
// noescape keeps the compiler from moving to the heap what only the recorder sees.
func entryPoints() string {
	var text strings.Builder
	exported(func(name, signature string) {
		if name != prefix+"Start" && name != prefix+"Note" && name != prefix+"OwnFile" { // these keep their arguments
			text.WriteString("//go:noescape\n")
		}
		fmt.Fprintf(&text, "//go:linkname %[1]s runtime.%[1]s\nfunc %[1]s%s\n\n", name, signature)
	})
	return text.String()
}

// runtimeFiles returns the files that package runtime gets or has changed.
func (r *rewriting) runtimeFiles() (map[string][]byte, error) {
	at := slices.IndexFunc(r.files, func(s *source) bool { return s.structNamed("g") != nil })
	if at < 0 {
		return nil, errors.New("the runtime has no struct g")
	}
	s := r.files[at]
	s.addField(s.structNamed("g"), "msgpath msgpath_local")
	host := injected("runtime.go.txt")
	exported(func(name, _ string) { host += "\n//go:linkname " + name + "\n" })
	files := map[string][]byte{s.Name: s.Bytes(), "msgpath_host.go": []byte(host), "msgpath_moves.go": []byte(injected("nomoves.go.txt"))}
	files["msgpath_allocs.go"] = []byte(injected("noallocs.go.txt"))
	files["msgpath_hooks.go"] = []byte(injected("hooks.go.txt"))
	r.functions(func(s *source, f *ast.FuncDecl) {
		switch name := edit.FuncName(f); {
		case name == "preMallocgcDebug" && firstParameter(f) == "size":
			s.prepend(f.Body, "msgpath_allocating(size)")
			files[s.Name], files["msgpath_allocs.go"] = s.Bytes(), []byte(injected("allocs.go.txt"))
		case name == "clearpools":
			s.prepend(f.Body, "poolcleanup := msgpath_unlessBenchmark(poolcleanup)")
			files[s.Name] = s.Bytes()
		}
	})
	if r.countsMoves() {
		files["msgpath_moves.go"] = []byte(injected("moves.go.txt"))
	}
	for _, s := range recorderGuest().files {
		files[prefix+s.Name] = recorderGuest().into("runtime", s)
	}
	return files, nil
}

// countsMoves reports whether the runtime, which is this unit, gets the counting memmove.
func (u unit) countsMoves() bool {
	for name := range u.texts {
		if filepath.Base(name) == "stubs.go" {
			return memmove(filepath.Dir(name)) != nil
		}
	}
	return false
}

// osFiles returns the files that package os gets.
func osFiles(goos string) map[string][]byte {
	start := "package os\n\nimport _ \"unsafe\"\n\n" + entryPoints() + fmt.Sprintf(injected("os.go.txt"), recorder.MaxSize)
	mapper := "map_unix.go"
	switch goos {
	case "windows":
		mapper = "map_windows.go"
	case "plan9", "js", "wasip1":
		mapper, start = "", start+injected("nomap.go.txt")
	}
	files, g := map[string][]byte{"msgpath_start.go": []byte(start)}, loadGuest(tracefile.Source)
	for _, s := range g.files {
		if !strings.HasPrefix(s.Name, "map_") || s.Name == mapper {
			files[prefix+s.Name] = g.into("os", s)
		}
	}
	return files
}

// The oldest and the newest release of Go whose runtime the recorder has been tested with. A later one
// is instrumented all the same. A mistake in its memmove would not fail to compile, so the caller must
// verify the result by running it.
const (
	Oldest = "go1.24"
	Newest = "go1.27"
)

// CountsCopies reports whether there is a counting memmove for a platform.
func CountsCopies(goos, goarch string) bool {
	return goos != "plan9" && (goarch == "amd64" || goarch == "arm64")
}

var memmoveText = regexp.MustCompile(`(?m)^TEXT (runtime)?·memmove<ABIInternal>\(SB\)`)

// countingMemmove returns the assembly that replaces the runtime's memmove_GOARCH.s, or nil if
// copies cannot be counted on this platform, or the original is not of the expected form.
func countingMemmove(goos, goarch, original string) []byte {
	text, err := os.ReadFile(original)
	if err != nil || !CountsCopies(goos, goarch) || len(memmoveText.FindAll(text, -1)) != 1 {
		return nil
	}
	text = memmoveText.ReplaceAllLiteral(text, []byte("TEXT runtime·msgpath_memmove<ABIInternal>(SB)"))
	return append(text, injected("memmove_"+goarch+".s.txt")...)
}
