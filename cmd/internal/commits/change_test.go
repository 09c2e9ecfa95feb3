//go:build !msgpathcounters

package commits

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// undone returns the files of the working tree at top without its change since a commit.
func undone(t *testing.T, top, commit string) map[string]string {
	t.Helper()
	change, err := Since(t.Context(), top, commit)
	if err != nil {
		t.Fatal(err)
	}
	tree := t.TempDir()
	if err := change.Undo(t.Context(), tree); err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	err = fs.WalkDir(os.DirFS(tree), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			if inside, _ := os.ReadDir(filepath.Join(tree, name)); len(inside) == 0 {
				files[name] = "an empty directory"
			}
			return err
		}
		text, err := os.ReadFile(filepath.Join(tree, name))
		files[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// commitFiles writes files into the repository at top, which it makes if necessary, and commits all.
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
	wantFiles(t, undone(t, top, "HEAD~"), base)
}

// Git LFS is such a filter, and it fails when its server is out of reach.
func TestUndoFiltersNoUnchangedFile(t *testing.T) {
	top := t.TempDir()
	base := map[string]string{".gitattributes": "*.png filter=large\n", "logo.png": "picture", "code": "old"}
	commitFiles(t, top, base)
	commitFiles(t, top, map[string]string{"code": "new"})
	git(t, top, "config", "filter.large.clean", "cat")
	git(t, top, "config", "filter.large.smudge", "false")
	git(t, top, "config", "filter.large.required", "true")
	wantFiles(t, undone(t, top, "HEAD~"), base)
}

// The clone lacks the contents of the other directories, and its remote is gone.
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
	wantFiles(t, undone(t, top, "HEAD~"), map[string]string{"service/code": "old"})
}

func TestUndoKeepsEmptyDirectoriesAndTheMeaningOfLinks(t *testing.T) {
	dir := t.TempDir()
	top := filepath.Join(dir, "repository")
	write(t, filepath.Join(dir, "corpus"), "outside")
	for _, err := range []error{
		os.MkdirAll(filepath.Join(top, "empty"), 0o755),
		os.Symlink("../corpus", filepath.Join(top, "outward")),
		os.Symlink("code", filepath.Join(top, "relative")),
		os.Symlink(filepath.Join(top, "code"), filepath.Join(top, "absolute")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	commitFiles(t, top, map[string]string{"code": "old"})
	write(t, filepath.Join(top, "code"), "new")
	wantFiles(t, undone(t, top, "HEAD"), map[string]string{
		"code": "old", "relative": "old", "absolute": "old", "outward": "outside", "empty": "an empty directory",
	})
}
