package lint

import (
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	modules "golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
)

// readModule reads the root go.mod.
func readModule(t *testing.T) *modfile.File {
	t.Helper()
	name := filepath.Join(root, "go.mod")
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	mod, err := modfile.Parse(name, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return mod
}

// TestNoReplace: go install refuses a command whose go.mod replaces or excludes a module.
func TestNoReplace(t *testing.T) {
	if mod := readModule(t); len(mod.Replace)+len(mod.Exclude) > 0 {
		t.Error("go.mod replaces or excludes a module, so go install refuses cmd/msgpath: write the replace into go.work")
	}
}

const movePin = "commit the change to counters or LICENSE on main, run make pin, and commit go.mod, go.sum and go.work"

// pin returns the version of counters that go.mod requires.
func pin(t *testing.T) string {
	t.Helper()
	mod := readModule(t)
	i := slices.IndexFunc(mod.Require, func(r *modfile.Require) bool { return r.Mod.Path == countersPath })
	if i < 0 {
		t.Fatalf("go.mod does not require %s", countersPath)
	}
	return mod.Require[i].Mod.Version
}

// A checkout builds with ./counters and go install with the pinned version, so the two must
// have the same content. Comparing with the hash in go.sum needs no git history.
func TestPinIsCurrent(t *testing.T) {
	version := pin(t)
	prefix := countersPath + "@" + version + "/"
	files := map[string]string{prefix + "LICENSE": "LICENSE"} // go adds it to every module of the repository
	for _, name := range tracked(t) {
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
			t.Errorf("the pin of counters is stale: %s lacks %q\n%s", name, line, movePin)
		}
	}
}

// A pinned commit that was rebased or squashed cannot be downloaded.
func TestPinIsInHistory(t *testing.T) {
	git := func(args ...string) ([]byte, error) {
		return exec.Command("git", append([]string{"--git-dir=" + filepath.Join(root, ".git")}, args...)...).CombinedOutput()
	}
	if out, _ := git("rev-parse", "--is-shallow-repository"); string(out) != "false\n" {
		t.Skip("needs the full git history")
	}
	commit, err := modules.PseudoVersionRev(pin(t))
	if err != nil {
		t.Fatalf("%v\n%s", err, movePin)
	}
	if out, err := git("merge-base", "--is-ancestor", commit, "HEAD"); err != nil {
		t.Errorf("counters is pinned to %s, which is not an ancestor of HEAD: %v %s\n%s", commit, err, out, movePin)
	}
}

func TestCommandsDoNotLinkTesting(t *testing.T) {
	for _, tags := range []string{"", "msgpathcounters"} {
		for _, p := range list(t, root, tags, "-deps", "./cmd/...") {
			if slices.Contains(p.Imports, "testing") {
				t.Errorf("tags %q: a command links package testing through %s", tags, p.ImportPath)
			}
		}
	}
}
