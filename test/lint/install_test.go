package lint

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/mod/modfile"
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

// Only the counting build of msgpath links package testing, because its routes need virtual time.
func TestCommandsDoNotLinkTesting(t *testing.T) {
	for tags, commands := range map[string][]string{
		"":                {"./cmd/relaynode", "./cmd/msgpath-check", "./cmd/msgpath"},
		"msgpathcounters": {"./cmd/relaynode", "./cmd/msgpath-check"},
	} {
		for _, p := range goList(t, root, tags, append([]string{"-deps"}, commands...)...) {
			if slices.Contains(p.Imports, "testing") {
				t.Errorf("tags %q: a command links package testing through %s", tags, p.ImportPath)
			}
		}
	}
}

// go install downloads only the modules of the production build, and msgpath builds its counting copy from those.
func TestCountingCopyNeedsNoOtherModule(t *testing.T) {
	isDownloaded := make(map[string]bool)
	for _, tags := range []string{"", "msgpathcounters"} {
		for _, p := range goList(t, root, tags, "-deps", "./cmd/msgpath") {
			switch {
			case p.Module == nil:
			case tags == "":
				isDownloaded[p.Module.Path] = true
			case !isDownloaded[p.Module.Path]:
				t.Errorf("only the counting build needs the module of %s", p.ImportPath)
			}
		}
	}
}
