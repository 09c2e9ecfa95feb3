package changetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/msgpath/msgpath/cmd/internal/check/change"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

// Of writes a working tree and its base (the tree before the change) from one txtar archive, and compares them. As in
// a diff, a line that begins with "-" is only in the base, and one with "+" only in the working tree. Unless the
// archive has a go.mod, the module is example.org/shapes. o.Dir is ignored.
func Of(t testing.TB, archive string, o gotree.Options) *change.Change {
	t.Helper()
	var err error
	if o.Dir, err = gotree.RealPath(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	baseDir := t.TempDir()
	baseOverlay := make(gotree.Overlay)
	files := txtar.Parse([]byte("-- go.mod --\nmodule example.org/shapes\n\ngo 1.24\n")).Files
	for _, file := range append(files, txtar.Parse([]byte(archive)).Files...) {
		name := filepath.Join(o.Dir, file.Name)
		before, after := textOfSide(file.Data, "-", "+"), textOfSide(file.Data, "+", "-")
		writeFile(t, name, after)
		if before != after {
			baseOverlay[name] = filepath.Join(baseDir, file.Name)
			writeFile(t, baseOverlay[name], before)
		}
	}
	head, err := gotree.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(head.Close)
	base, err := head.Base(t.Context(), baseOverlay)
	if err != nil {
		t.Fatal(err)
	}
	return change.Of(base, head)
}

// textOfSide returns data without the lines that begin with otherPrefix, and with ownPrefix trimmed from the rest.
func textOfSide(data []byte, ownPrefix, otherPrefix string) string {
	var text strings.Builder
	for line := range strings.Lines(string(data)) {
		if !strings.HasPrefix(line, otherPrefix) {
			text.WriteString(strings.TrimPrefix(line, ownPrefix))
		}
	}
	return text.String()
}

func writeFile(t testing.TB, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Marks finds the comments in the working tree that begin with mark. It maps the position of each, such as
// codec/frame.go:12, to the text after mark.
func Marks(t testing.TB, c *change.Change, mark string) map[string]string {
	t.Helper()
	marks := make(map[string]string)
	for _, p := range c.Head.Checked {
		for _, name := range append(p.SourceFiles(), p.TestFiles()...) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			name, _ = gotree.Relative(c.Head.Dir, name)
			for i, line := range strings.Split(string(text), "\n") {
				if _, rest, ok := strings.Cut(line, " // "+mark); ok {
					position := fmt.Sprint(filepath.ToSlash(name), ":", i+1)
					marks[position], _, _ = strings.Cut(rest, " // ")
				}
			}
		}
	}
	return marks
}
