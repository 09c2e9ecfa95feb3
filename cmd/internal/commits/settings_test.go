//go:build !msgpathcounters

package commits

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

const displaySettings = `[color]
ui = always
[column]
ui = always
[log]
showSignature = true
[status]
branch = true
showUntrackedFiles = no
[diff]
external = false
noprefix = true
renames = copies
`

// The user's settings for git's output change no result, and the user's hooks do not run.
func TestUserSettings(t *testing.T) {
	top := filepath.Dir(newRepository(t, "one", "two"))
	git(t, top, "branch", "-m", "work")
	git(t, top, "branch", "main", "one")
	git(t, top, "mv", "module/go.mod", "module/moved")
	write(t, filepath.Join(top, "größe.go"), "new")
	base := git(t, top, "rev-parse", "one")
	files := filesAfterUndo(t, top, base)

	home := t.TempDir()
	hook := filepath.Join(home, "post-index-change")
	if err := os.WriteFile(hook, []byte("#!/bin/sh\nrm \"$0\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(home, "config"), displaySettings+"[core]\nhooksPath = "+home+"\n")
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(home, "config"))
	t.Setenv("LC_ALL", "de_DE.UTF-8")

	w := open(t, top)
	if got, want := w.Uncommitted(), []string{"module/go.mod", "module/moved", "größe.go"}; !slices.Equal(got, want) {
		t.Errorf("uncommitted files %q, want %q", got, want)
	}
	if got, _, err := w.MergeBase(t.Context()); got != base {
		t.Errorf("merge base %q, %v; want %s", got, err, base)
	}
	wantFiles(t, filesAfterUndo(t, top, base), files)
	if !exists(hook) {
		t.Error("the user's hook has run")
	}
}
