package instrument

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A later release of Go has syntax that this one's parser lacks. The programs true and false stand
// for its compiler.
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
		c := invocation{tool: tool, args: []string{"-p", "wire", file}, pkg: "wire", dir: t.TempDir()}
		if err := c.compile(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s as the compiler: got %v, want %q", compiler, err, want)
		}
	}
}

func TestGenericMethodsAreParsed(t *testing.T) {
	text := "package wire\n" + strings.Repeat("func (n *Note) As[T ~int]() T { return 0 }\n", 20) + "func (n *Note) Unmarshal(b []byte) error { return nil }\n"
	r, err := unit{pkg: "wire", linked: "wire", texts: map[string][]byte{"wire.go": []byte(text)}}.parse()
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
