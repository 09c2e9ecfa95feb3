//go:build !msgpathcounters

package commits

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func open(t *testing.T, top string) *WorkingTree {
	t.Helper()
	w, err := Open(t.Context(), top)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// filesAfterUndo returns the contents, by name, of the files at top as seen through the overlay from Undo(commit).
func filesAfterUndo(t *testing.T, top, commit string) map[string]string {
	t.Helper()
	w := open(t, top)
	overlay, err := w.Undo(t.Context(), commit, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name := range filesBelow(w.Top) {
		if _, replaced := overlay[name]; !replaced {
			overlay[name] = name
		}
	}
	files := make(map[string]string)
	for name, replacement := range overlay {
		if replacement == "" {
			continue
		}
		text, err := os.ReadFile(replacement)
		if err != nil {
			t.Fatal(err)
		}
		files[filepath.ToSlash(name[len(w.Top)+1:])] = string(text)
	}
	return files
}

// commitFiles writes files into the repository at top, which it creates if necessary, and commits every change.
func commitFiles(t *testing.T, top string, files map[string]string) {
	t.Helper()
	git(t, top, "init", "-q")
	for name, text := range files {
		write(t, filepath.Join(top, name), text)
	}
	git(t, top, "add", "-A")
	git(t, top, "commit", "-qm", "change")
}

func wantFiles(t *testing.T, got, want map[string]string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("files of the base (-want +got):\n%s", diff)
	}
}

func TestUndoKeepsIgnoredFilesAndRevertsAllOthers(t *testing.T) {
	top := t.TempDir()
	base := map[string]string{
		".gitignore": "dist\n", "dist/index.html": "generated", "same": "old", "committed": "old", "staged": "old",
		"edited": "old", "deleted/file": "old", "was a file": "old", "was a directory/file": "old",
	}
	commitFiles(t, top, base)
	git(t, top, "rm", "-qr", "deleted", "was a file", "was a directory")
	commitFiles(t, top, map[string]string{"committed": "new", "added": "new", "was a file/file": "new", "was a directory": "new"})
	for _, name := range []string{"staged", "edited", "untracked/file"} {
		write(t, filepath.Join(top, name), "new")
	}
	git(t, top, "add", "staged")
	wantFiles(t, filesAfterUndo(t, top, "HEAD~"), base)
}

// Undo must not run a smudge filter on an unchanged file. Git LFS is such a filter, and fails without its server.
func TestUndoDoesNotFilterUnchangedFiles(t *testing.T) {
	top := t.TempDir()
	base := map[string]string{".gitattributes": "*.png filter=large\n", "logo.png": "picture", "code": "old"}
	commitFiles(t, top, base)
	commitFiles(t, top, map[string]string{"code": "new"})
	git(t, top, "config", "filter.large.clean", "cat")
	git(t, top, "config", "filter.large.smudge", "false")
	git(t, top, "config", "filter.large.required", "true")
	wantFiles(t, filesAfterUndo(t, top, "HEAD~"), base)
}

// The clone has only the contents of the directory "service", and its remote is gone.
func TestUndoOfSparsePartialClone(t *testing.T) {
	origin, top := t.TempDir(), t.TempDir()
	commitFiles(t, origin, map[string]string{"service/code": "old", "other/changed": "1", "other/same": "2", "gone/file": "3"})
	git(t, origin, "rm", "-qr", "gone")
	commitFiles(t, origin, map[string]string{"other/changed": "4"})
	git(t, origin, "config", "uploadpack.allowFilter", "true")
	git(t, top, "clone", "-q", "--filter=blob:none", "--sparse", "file://"+origin, ".")
	git(t, top, "sparse-checkout", "set", "service")
	git(t, top, "remote", "set-url", "origin", filepath.Join(origin, "absent"))
	if missing := git(t, top, "rev-list", "--objects", "--missing=print", "HEAD"); !strings.Contains(missing, "\n?") {
		t.Fatal("the clone is not partial")
	}
	write(t, filepath.Join(top, "service/code"), "new")
	wantFiles(t, filesAfterUndo(t, top, "HEAD~"), map[string]string{"service/code": "old"})
}

func TestUndoOfChangedLinks(t *testing.T) {
	top := t.TempDir()
	link := func(name, target string) {
		_ = os.Remove(filepath.Join(top, name))
		if err := os.Symlink(target, filepath.Join(top, name)); err != nil {
			t.Fatal(err)
		}
	}
	link("file", "v1/code")
	link("current", "v1")
	commitFiles(t, top, map[string]string{"v1/code": "one", "v2/code": "two"})
	link("file", "v2/code")
	link("current", "v2")
	write(t, filepath.Join(top, "v1/code"), "edited")
	wantFiles(t, filesAfterUndo(t, top, "HEAD"), map[string]string{"v1/code": "one", "v2/code": "two", "file": "one", "current/code": "one"})
}

func TestUndoKeepsWhatASubmoduleIgnores(t *testing.T) {
	inner, top := t.TempDir(), t.TempDir()
	commitFiles(t, inner, map[string]string{".gitignore": "generated\n", "code": "old"})
	git(t, top, "init", "-q")
	git(t, top, "-c", "protocol.file.allow=always", "submodule", "-q", "add", inner, "lib")
	commitFiles(t, top, map[string]string{"lib/generated": "kept"})
	commitFiles(t, filepath.Join(top, "lib"), map[string]string{"code": "new", "added": "new"})
	write(t, filepath.Join(top, "lib/untracked"), "new")
	got := filesAfterUndo(t, top, "HEAD")
	delete(got, ".gitmodules")
	wantFiles(t, got, map[string]string{"lib/.gitignore": "generated\n", "lib/code": "old", "lib/generated": "kept"})
}

// Only the sparse-checkout patterns show whether a deleted directory was part of the checkout.
func TestUndoRestoresWhatASparseCheckoutHasDeleted(t *testing.T) {
	for _, patterns := range []string{
		"--cone kept gone deep/gone",
		"--cone --sparse-index kept gone deep/gone",
		"--no-cone /kept/ gone/",
	} {
		t.Run(patterns, func(t *testing.T) {
			top := t.TempDir()
			base := map[string]string{"kept/code": "1", "gone/code": "2", "deep/gone/code": "3"}
			commitFiles(t, top, base)
			commitFiles(t, top, map[string]string{"other/same": "4", "other/deleted": "5", "deep/other/same": "6", "outside/deleted": "7"})
			git(t, top, "rm", "-qr", "gone", "deep/gone", "other/deleted", "outside")
			commitFiles(t, top, nil)
			git(t, top, append([]string{"sparse-checkout", "set"}, strings.Fields(patterns)...)...)
			wantFiles(t, filesAfterUndo(t, top, "HEAD~"), base)
		})
	}
}
