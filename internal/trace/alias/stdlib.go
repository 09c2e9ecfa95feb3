package alias

import (
	"bytes"
	"embed"
	"fmt"
	"go/ast"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/edit"
)

//go:embed inject fence/*_linux.go
var injected embed.FS

// fencePath is the import path under which a test binary has package fence. The go command wants a
// directory of the standard library to exist on disk, and this one is empty without -asan. From there
// every module can import it, whatever its go.mod and vendor directory say.
const fencePath = "runtime/asan"

// A hook is an edit of the standard library. It moves no line.
type hook struct{ file, pattern, replacement string }

// apply returns nil if the pattern does not match.
func (h hook) apply(text []byte) []byte {
	pattern := regexp.MustCompile(h.pattern)
	if !pattern.Match(text) {
		return nil
	}
	return pattern.ReplaceAll(text, []byte(h.replacement))
}

// atStart returns a hook that runs code at the start of the functions whose header begins as given.
func atStart(file, header, code string) hook {
	return hook{file, `(?m)^func ` + header + `.*\{$`, "$0 " + code + ";"}
}

var hooks = []hook{
	atStart("runtime/signal_unix.go", `sighandler\(`, "if sig == _SIGSEGV && msgpathFault(&sigctxt{info, ctxt}, gp) { return }"),

	{"sync/pool.go", `(?m)^\tNew func\(\) any$`, "$0; msgpathStack msgpathStack"},
	{"sync/pool.go", `func \(p \*Pool\) Get\(\) any \{`, "$0 return msgpath.MsgpathGet(unsafe.Pointer(p), p.msgpathPop()) }; func (p *Pool) msgpathGet() any {"},
	atStart("sync/pool.go", `\(p \*Pool\) Put\(`, "if msgpath.MsgpathPut(unsafe.Pointer(p), x) || p.msgpathPush(x) { return }"),

	{"bufio/scan.go", `(?m)return s\.token$`, "return msgpath.MsgpathLend(s.token, false)"},
	atStart("bufio/scan.go", `\(s \*Scanner\) Scan\(`, "msgpath.MsgpathAdvance(s.buf, false)"),
	{"bufio/bufio.go", `return (b\.buf\[b\.r : b\.r\+n\]), err`, "return msgpath.MsgpathLend($1, true), err"},
	atStart("bufio/bufio.go", `\(b \*Reader\) ReadSlice\(`, "msgpath.MsgpathAdvance(b.buf, false); defer func() { line = msgpath.MsgpathLend(line, false) }()"),
	atStart("bufio/bufio.go", `\(b \*Reader\) fill\(`, "msgpath.MsgpathAdvance(b.buf, b.r > 0)"),
	atStart("bufio/bufio.go", `\(b \*Reader\) Read\(`, "msgpath.MsgpathAdvance(b.buf, false)"),

	{"bytes/buffer.go", `return (copy\(b\.buf\[m:\], [ps]\)), nil`, "n = $1; msgpath.MsgpathOverwrite(b.buf[m:]); return n, nil"},

	atStart("internal/poll/fd_unix.go", `\(fd \*FD\) (Read|Pread)\w*\(p \[\]byte`, "msgpath.MsgpathKernel(p, true)"),
	atStart("internal/poll/fd_unix.go", `\(fd \*FD\) (Write|Pwrite)\w*\(p \[\]byte`, "msgpath.MsgpathKernel(p, false)"),
	atStart("internal/poll/writev.go", `\(fd \*FD\) Writev\(`, "for _, p := range *v { msgpath.MsgpathKernel(p, false) }"),
}

// readers has for some files a pattern of the methods that read into their first parameter, and
// whose first result says how much they have stored.
var readers = map[string]string{
	"bufio/bufio.go":           `^\(\*Reader\)\.Read$`,
	"bytes/buffer.go":          `^\(\*Buffer\)\.Read$`,
	"bytes/reader.go":          `^\(\*Reader\)\.Read(At)?$`,
	"strings/reader.go":        `^\(\*Reader\)\.Read(At)?$`,
	"io/pipe.go":               `^\(\*pipe\)\.read$`,
	"net/pipe.go":              `^\(\*pipe\)\.read$`,
	"internal/poll/fd_unix.go": `^\(\*FD\)\.(Read|Pread|ReadFrom\w*|ReadMsg\w*)$`,
}

// hookReaders makes the methods of a file that match a pattern report their reads. It returns nil if there are none.
func hookReaders(name string, text []byte, methods *regexp.Regexp) []byte {
	file, err := edit.Parse(name, text)
	if err != nil {
		return nil
	}
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || !methods.MatchString(edit.FuncName(f)) || len(byteParameters(f)) == 0 {
			continue
		}
		buffer, count := byteParameters(f)[0], nameResults(file, f.Type)[0][0]
		file.Insert(f.Body.Lbrace+1, fmt.Sprintf(" msgpath.MsgpathReading(%s); defer msgpath.MsgpathHasRead(%[1]s, &%s);", buffer, count))
	}
	if !file.Edited() {
		return nil
	}
	return file.Bytes()
}

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// standardLibrary returns the files that are changed or added below goroot. They depend only on the
// release of Go and the architecture, so the build cache keeps what is compiled from them.
func standardLibrary(goroot, goarch string) (map[string][]byte, error) {
	files := make(map[string][]byte)
	inGoroot := func(name string) string { return filepath.Join(goroot, "src", filepath.FromSlash(name)) }
	// change replaces the text of a file. A nil result means that the edit does not fit.
	change := func(file string, edited func(text []byte) []byte) error {
		name := inGoroot(file)
		if files[name] == nil {
			text, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			if path.Dir(file) != "runtime" {
				text = packageClause.ReplaceAll(text, []byte(`$0; import msgpath "runtime"`))
			}
			files[name] = text
		}
		if files[name] = edited(files[name]); files[name] == nil {
			return fmt.Errorf("%s of this release of Go is not supported", file)
		}
		return nil
	}
	for _, h := range hooks {
		if err := change(h.file, h.apply); err != nil {
			return nil, err
		}
	}
	for file, methods := range readers {
		if err := change(file, func(text []byte) []byte { return hookReaders(file, text, regexp.MustCompile(methods)) }); err != nil {
			return nil, err
		}
	}

	added := map[string]string{
		"runtime/msgpath.go":      "inject/runtime.go.txt",
		"runtime/msgpath_arch.go": "inject/" + goarch + ".go.txt",
		"sync/msgpath.go":         "inject/sync.go.txt",
	}
	fence, _ := fs.Glob(injected, "fence/*") // the pattern is valid
	for _, name := range fence {
		added[fencePath+strings.TrimPrefix(name, "fence")] = name
	}
	added[fencePath+"/host_linux.go"] = "inject/host.go.txt"
	for name, source := range added {
		text, err := injected.ReadFile(source)
		if err != nil {
			return nil, err
		}
		files[inGoroot(name)] = bytes.Replace(text, []byte("package fence\n"), []byte("package "+path.Base(fencePath)+"\n"), 1)
	}
	return files, nil
}
