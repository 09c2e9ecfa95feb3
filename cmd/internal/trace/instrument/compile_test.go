package instrument

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A later release of Go may have syntax that msgpath's parser lacks. The programs true and false stand in for a
// compiler that accepts or rejects such a file.
func TestPackageIsNeverSilentlyUntraced(t *testing.T) {
	file := filepath.Join(t.TempDir(), "wire.go")
	if err := os.WriteFile(file, []byte("package wire\n\nenum Kind { Note }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for compiler, want := range map[string]string{"true": "wire.go:3:1", "false": "exit status 1"} {
		tool, err := exec.LookPath(compiler)
		if err != nil {
			t.Skip(err)
		}
		c := invocation{tool: tool, args: []string{"-p", "wire", file}, pkg: "wire", tempDir: t.TempDir()}
		if err := c.compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s as the compiler: got %v, want %q", compiler, err, want)
		}
	}
}

// A transient failure must not cause a retry with less instrumentation, because go would cache the result.
func TestOnlyACompileErrorReducesInstrumentation(t *testing.T) {
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Skip(err)
	}
	t.Setenv("GOOS", "linux")
	t.Setenv("GOARCH", "amd64")
	const (
		hooked      = "package sync\nfunc (p *Pool) Get() any {\n}\nfunc (p *Pool) Put(x any) {\n}\n"
		counted     = "package wire\nfunc (n *Note) Unmarshal(b []byte) error { return nil }\n"
		passes      = "true"
		rejects     = `printf 'pool.go:2: too many arguments\n\thave (int)\n'; exit 2`
		isKilled    = "kill -9 $$"
		printRemark = "echo 'pool.go:2:6: can inline f'; "
	)
	for _, tt := range []struct {
		name, source string
		calls        []string // what the compiler does each time; a further call passes
		want         string   // a substring of the error, or "" for success
	}{
		{"hooks that do not fit", hooked, []string{rejects, passes, rejects}, ""},
		{"a kill with hooks", hooked, []string{isKilled}, "killed"},
		{"a kill in the last attempt with hooks", hooked, []string{rejects, passes, isKilled}, "killed"},
		{"an event that does not fit", counted, []string{rejects, passes, rejects}, ""},
		{"a kill while an event is tried", counted, []string{rejects, passes, isKilled}, "killed"},
		{"a kill after a remark", counted, []string{printRemark + isKilled}, "killed"},
		{"no memory after a remark", counted, []string{printRemark + "echo 'fatal error: out of memory'; exit 2"}, "out of memory"},
		{"a full disk", counted, []string{"echo 'compile: writing output: no space left'; exit 1"}, "no space"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.WriteFile("pool.go", []byte(tt.source), 0o600); err != nil {
				t.Fatal(err)
			}
			var script strings.Builder
			for i, call := range tt.calls {
				fmt.Fprintf(&script, "if mkdir %d 2>/dev/null; then %s; exit; fi\n", i, call)
			}
			pkg := strings.Fields(tt.source)[1]
			c := invocation{tool: shell, args: []string{"-c", script.String(), "-std", "-p", pkg, "pool.go"}, pkg: pkg, tempDir: t.TempDir()}
			if err := c.compile(); (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if _, err := os.Stat(fmt.Sprint(len(tt.calls) - 1)); err != nil {
				t.Errorf("the compiler was called fewer than %d times", len(tt.calls))
			}
		})
	}
}

func TestGenericMethodsAreParsed(t *testing.T) {
	text := "package wire\n" + strings.Repeat("func (n *Note) As[T ~int]() T { return 0 }\n", 20) + "func (n *Note) Unmarshal(b []byte) error { return nil }\n"
	r, err := unit{pkg: "wire", linkerPath: "wire", texts: map[string][]byte{"wire.go": []byte(text)}}.parse()
	if err != nil {
		t.Fatal(err)
	}
	events, _ := parseEvents(nil)
	if err := r.instrument(events, nil, function{}); err != nil || !slices.Contains(r.notes, "event\tdecode\twire.(*Note).Unmarshal\twrapper") {
		t.Errorf("got %v and the notes %q", err, r.notes)
	}
}

func TestIsOwn(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "job@v2")
	modules := "# example.org/near v1.0.0 => ../near\n# example.org/fork v1.0.0 => example.org/other v1.0.1\n# example.org/far v1.0.0\n"
	if err := os.MkdirAll(filepath.Join(dir, "vendor"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "vendor/modules.txt"), []byte(modules), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		file, pkg string
		want      bool
	}{
		{"shop/vendor/x.go", "example.org/app/shop/vendor", true},
		{"vendor/example.org/near/sub/x.go", "example.org/near/sub", true},
		{"vendor/example.org/nearly/x.go", "example.org/nearly", false},
		{"vendor/example.org/fork/x.go", "example.org/fork", false},
		{"vendor/example.org/far/x.go", "example.org/far", false},
		{"mod/example.org/far@v0.0.0-20260101000000-0123456789ab/x.go", "example.org/far", false},
	} {
		if got := isOwn(filepath.Join(dir, test.file), test.pkg); got != test.want {
			t.Errorf("%s: got %v", test.file, got)
		}
	}
}
