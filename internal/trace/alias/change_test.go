package alias

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/msgpath/msgpath/internal/testutil"
)

// changeOf writes the two sides of an archive and compares them. A line that begins with "-" is only
// in the base, and one with "+" only in the working tree.
//
// In the files of testdata, the comments "unsafe: PATTERN" and "note: PATTERN" mark each line that a
// sentence must begin with, and "use" marks the lines that it may name as the use.
func changeOf(t testing.TB, archive string) *Change {
	t.Helper()
	files := txtar.Parse([]byte("-- go.mod --\nmodule example.org/shapes\n\ngo 1.24\n")).Files
	files = append(files, txtar.Parse([]byte(archive)).Files...)
	side := func(own, other string) Tree {
		dir, err := filepath.EvalSymlinks(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		tree := Tree{Dir: dir, Env: []string{"GOWORK=off", "GOFLAGS=", testutil.FastCompiler}, Packages: make(map[string]string)}
		for _, file := range files {
			var text strings.Builder
			for line := range strings.Lines(string(file.Data)) {
				if !strings.HasPrefix(line, other) {
					text.WriteString(strings.TrimPrefix(line, own))
				}
			}
			name := filepath.Join(dir, file.Name)
			if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(text.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			tree.Packages[filepath.ToSlash(filepath.Join("example.org/shapes", filepath.Dir(file.Name)))] = filepath.Dir(name)
		}
		return tree
	}
	c, err := Compare(side("-", "+"), side("+", "-"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRemovesCopy(t *testing.T) {
	tests := []struct {
		name, body string
		want       bool
	}{
		{"clone", "-x = bytes.Clone(b)\n+x = b", true},
		{"conversion", "-use(string(b))\n+use(b)", true},
		{"allocation", "-x = make([]byte, n)\n+x = scratch[:n]", true},
		{"allocation leaves a loop", "+x := make([]byte, n)\nfor {\n-x := make([]byte, n)\n}", true},
		{"buffer becomes a field", "-var x bytes.Buffer\n+x := &e.buffer", true},
		{"pool", "+pool.Put(x)", true},
		{"unsafe string", "+x = unsafe.String(p, n)", true},
		{"bytes of a buffer", "-x = marshal(v)\n+x = e.buffer.Bytes()", true},
		{"reused slice", "-e.b = nil\n+e.b = e.b[:0]", true},
		{"new copy", "-x = b\n+x = bytes.Clone(b)", false},
		{"moved copy", "-x = bytes.Clone(b)\nuse()\n+x = bytes.Clone( b )", false},
		{"other edit", "x = bytes.Clone(b)\n+n++", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := changeOf(t, "-- f.go --\npackage shapes\nfunc f() {\n"+tt.body+"\n}\n")
			if got := c.RemovesCopy(); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestUncopied(t *testing.T) {
	tests := []struct{ name, base, head, want string }{
		{"result", "return clone(b[1:]), nil", "return b[1:], nil", "b[1:]"},
		{"variable", "c := make([]byte, n); copy(c, b); go handle(c)", "go handle(b[:n])", "b[:n]"},
		{"field", "send(T{Body: bytes.Clone(b)})", "send(T{Body: b})", "b"},
		{"helper", "m[k] = string(b)", "m[k] = toString(b)", "toString(b)"},
		{"other sink", "x = clone(b)", "fill(b)", ""},
		{"still copied", "x = clone(b)", "x = slices.Clone(b)", ""},
		{"never copied there", "log(string(b)); log(b)", "log(b)", ""},
	}
	function := func(body string) *source { return parse([]byte("package p; func f() {" + body + "}")) }
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			for _, e := range uncopied(function(tt.base).functions()[0], function(tt.head).functions()[0]) {
				got = append(got, textOf(e))
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
