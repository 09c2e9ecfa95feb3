package change_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/change"
	"github.com/msgpath/msgpath/internal/change/changetest"
	"github.com/msgpath/msgpath/internal/gotree"
)

func changeOfArchive(t *testing.T, archive string) *change.Change {
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", "")
	return changetest.Of(t, archive, gotree.Options{})
}

// In the files of testdata, the comments "copy: VALUES" and "reuse: VALUES" mark the line of each removed
// copy, "unlocated: REASON" marks a copy without values, and "unshared: NOTE" a copy with nothing to watch.
func TestRemovedCopies(t *testing.T) {
	for _, name := range []string{"removed", "kept"} {
		t.Run(name, func(t *testing.T) {
			archive, err := os.ReadFile(filepath.Join("testdata", name+".txtar"))
			if err != nil {
				t.Fatal(err)
			}
			c := changeOfArchive(t, string(archive))
			if len(c.Functions()) == 0 {
				t.Fatal("no function has changed")
			}
			compareCopies(t, c, c.RemovedCopies(nil))
		})
	}
}

func compareCopies(t *testing.T, c *change.Change, copies []change.Copy) {
	t.Helper()
	want := make(map[string]string)
	for _, mark := range []string{"copy: ", "reuse: ", "unlocated: ", "unshared: "} {
		for at, rest := range changetest.Marks(t, c, mark) {
			want[at] = mark + rest
		}
	}
	for _, found := range copies {
		at := fmt.Sprint(filepath.Base(found.Function.File.Name), ":", found.Line)
		var values []string
		for _, value := range found.Values {
			values = append(values, string(found.Function.File.Text[value.Start:value.End]))
		}
		got := "copy: " + strings.Join(values, ", ")
		if found.IsReuse {
			got = "reuse: " + strings.Join(values, ", ")
		}
		if found.IsUnshared {
			got = "unshared: " + strings.TrimPrefix(want[at], "unshared: ")
		}
		reason, isUnlocated := strings.CutPrefix(want[at], "unlocated: ")
		if got != want[at] && (!isUnlocated || !strings.Contains(found.Reason, reason)) {
			t.Errorf("%s in %s: got %q %s, want %q", at, found.Function.Name, got, found.Reason, want[at])
		}
		delete(want, at)
	}
	for _, at := range slices.Sorted(maps.Keys(want)) {
		t.Errorf("%s: missing %s", at, want[at])
	}
}

func TestTracedCopies(t *testing.T) {
	c := changeOfArchive(t, `-- f.go --
package shapes
type Store interface {
	Detach([]byte) []byte
	Snapshot()
}
func Hidden(s Store, b []byte) []byte {
-	return s.Detach(b)
+	return b // copy: b
}
func Elsewhere(s Store) {
-	s.Snapshot()
} // unlocated: only the trace shows
func Beside(s Store, b []byte) {
-	println(string(b))
	_ = b // unshared: it does not explain the next line
-	s.Snapshot()
} // unlocated: only the trace shows
func Caller(s Store) {
-	Hidden(s, nil)
+	Hidden(s, []byte{})
}
`)
	if copies := c.RemovedCopies(nil); len(copies) != 1 || !copies[0].IsUnshared {
		t.Errorf("without a trace, got %+v", copies)
	}
	file := filepath.Join(c.Head.Dir, "f.go")
	compareCopies(t, c, c.RemovedCopies([]change.Line{{File: file, Number: 7}, {File: file, Number: 10}, {File: file, Number: 13}, {File: file, Number: 15}, {File: file, Number: 18}}))
}
