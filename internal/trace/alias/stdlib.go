package alias

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed inject fence/*_linux.go
var injected embed.FS

// fencePath is the import path under which a test binary has package fence. The go command wants a
// directory of the standard library to exist on disk, and this one is empty without -asan. From there
// every module can import it, whatever its go.mod and vendor directory say.
const fencePath = "runtime/asan"

// A hook is an edit of the standard library. It moves no line.
type hook struct{ file, pattern, replacement string }

// atStart returns a hook that runs code at the start of the functions whose header begins as given.
func atStart(file, header, code string) hook {
	return hook{file, `(?m)^func ` + header + `.*\{$`, "$0 " + code + ";"}
}

var hooks = []hook{
	atStart("runtime/signal_unix.go", `sighandler\(`, "if sig == _SIGSEGV && msgpathFault(&sigctxt{info, ctxt}, gp) { return }"),

	{"sync/pool.go", `func \(p \*Pool\) Get\(\) any \{`, "$0 return msgpath.MsgpathGet(unsafe.Pointer(p), p.msgpathGet()) }; func (p *Pool) msgpathGet() any {"},
	atStart("sync/pool.go", `\(p \*Pool\) Put\(`, "if msgpath.MsgpathPut(unsafe.Pointer(p), x) { return }"),

	{"bufio/scan.go", `(?m)return s\.token$`, "return msgpath.MsgpathLend(s.token, false)"},
	atStart("bufio/scan.go", `\(s \*Scanner\) Scan\(`, "msgpath.MsgpathAdvance(s.buf, false)"),
	{"bufio/bufio.go", `return (b\.buf\[b\.r : b\.r\+n\]), err`, "return msgpath.MsgpathLend($1, true), err"},
	atStart("bufio/bufio.go", `\(b \*Reader\) ReadSlice\(`, "msgpath.MsgpathAdvance(b.buf, false); defer func() { line = msgpath.MsgpathLend(line, false) }()"),
	atStart("bufio/bufio.go", `\(b \*Reader\) fill\(`, "msgpath.MsgpathAdvance(b.buf, b.r > 0)"),
	atStart("bufio/bufio.go", `\(b \*Reader\) Read\(`, "msgpath.MsgpathAdvance(b.buf, false); msgpath.MsgpathOverwrite(p)"),

	{"bytes/buffer.go", `return (copy\(b\.buf\[m:\], [ps]\)), nil`, "n = $1; msgpath.MsgpathOverwrite(b.buf[m:]); return n, nil"},
	atStart("bytes/buffer.go", `\(b \*Buffer\) Read\(`, "msgpath.MsgpathOverwrite(p)"),
	atStart("bytes/reader.go", `\(r \*Reader\) Read(At)?\(`, "msgpath.MsgpathOverwrite(b)"),
	atStart("strings/reader.go", `\(r \*Reader\) Read(At)?\(`, "msgpath.MsgpathOverwrite(b)"),
	atStart("io/pipe.go", `\(p \*pipe\) read\(`, "msgpath.MsgpathOverwrite(b)"),
	atStart("net/pipe.go", `\(p \*pipe\) read\(`, "msgpath.MsgpathOverwrite(b)"),

	atStart("internal/poll/fd_unix.go", `\(fd \*FD\) (Read|Pread)\w*\(p \[\]byte`, "msgpath.MsgpathOverwrite(p); msgpath.MsgpathKernel(p, true)"),
	atStart("internal/poll/fd_unix.go", `\(fd \*FD\) (Write|Pwrite)\w*\(p \[\]byte`, "msgpath.MsgpathKernel(p, false)"),
	atStart("internal/poll/writev.go", `\(fd \*FD\) Writev\(`, "for _, p := range *v { msgpath.MsgpathKernel(p, false) }"),
}

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// standardLibrary returns the files that are changed or added below goroot. They depend only on the
// release of Go and the architecture, so the build cache keeps what is compiled from them.
func standardLibrary(goroot, goarch string) (overlay, error) {
	files := make(overlay)
	inGoroot := func(name string) string { return filepath.Join(goroot, "src", filepath.FromSlash(name)) }
	for _, h := range hooks {
		name := inGoroot(h.file)
		if files[name] == nil {
			text, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			if path.Dir(h.file) != "runtime" {
				text = packageClause.ReplaceAll(text, []byte(`$0; import msgpath "runtime"`))
			}
			files[name] = text
		}
		pattern := regexp.MustCompile(h.pattern)
		if !pattern.Match(files[name]) {
			return nil, fmt.Errorf("%s of this release of Go is not supported", h.file)
		}
		files[name] = pattern.ReplaceAll(files[name], []byte(h.replacement))
	}

	added := map[string]string{"runtime/msgpath.go": "inject/runtime.go.txt", "runtime/msgpath_arch.go": "inject/" + goarch + ".go.txt"}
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
