package compat

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	modules "golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"

	"github.com/msgpath/msgpath/internal/process/command"
)

const countersPath = "github.com/msgpath/msgpath/counters"

const pinHint = "commit the change to counters or LICENSE on main, run make pin, and commit go.mod, go.sum and go.work"

// pinnedVersion returns the version of counters that go.mod requires.
func pinnedVersion(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	mod, err := modfile.Parse("go.mod", text, nil)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(mod.Require, func(r *modfile.Require) bool { return r.Mod.Path == countersPath })
	if i < 0 {
		t.Fatalf("go.mod does not require %s", countersPath)
	}
	return mod.Require[i].Mod.Version
}

// A checkout builds with ./counters and go install with the pinned version, so the two must
// have the same content.
func TestPinIsCurrent(t *testing.T) {
	skipUnlessCompat(t)
	tracked, err := command.Text(t.Context(), root, nil, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "counters")
	if err != nil {
		t.Fatal(err)
	}
	version := pinnedVersion(t)
	prefix := countersPath + "@" + version + "/"
	files := map[string]string{prefix + "LICENSE": "LICENSE"} // go adds the root's LICENSE to nested modules
	for name := range strings.SplitSeq(tracked, "\x00") {
		if below, ok := strings.CutPrefix(name, "counters/"); ok {
			files[prefix+below] = name
		}
	}
	sum, err := dirhash.Hash1(slices.Collect(maps.Keys(files)), func(name string) (io.ReadCloser, error) {
		return os.Open(filepath.Join(root, files[name]))
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"go.sum": sum, "go.work": "=> ./counters"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if line := countersPath + " " + version + " " + want; !strings.Contains(string(text), line) {
			t.Errorf("the pin of counters is stale: %s lacks %q\n%s", name, line, pinHint)
		}
	}
}

// A pinned commit that was rebased or squashed cannot be downloaded.
func TestPinIsInHistory(t *testing.T) {
	skipUnlessCompat(t)
	commit, err := modules.PseudoVersionRev(pinnedVersion(t))
	if err != nil {
		t.Fatalf("%v\n%s", err, pinHint)
	}
	if _, err := command.Output(t.Context(), root, nil, "git", "merge-base", "--is-ancestor", commit, "HEAD"); err != nil {
		t.Errorf("counters is pinned to %s, which is not an ancestor of HEAD: %v\nin a shallow clone, run git fetch --unshallow; otherwise %s", commit, err, pinHint)
	}
}
