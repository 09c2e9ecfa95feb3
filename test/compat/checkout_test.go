package compat

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/msgpath/msgpath/internal/testutil/releases"
)

const root = "../.."

// skipUnlessCompat skips the test outside "make compat". It guards tests that need git history or compile programs.
func skipUnlessCompat(t *testing.T) {
	t.Helper()
	if os.Getenv("MSGPATH_COMPAT_TESTS") == "" {
		t.Skip("runs in make compat")
	}
}

// lastRelease returns the commit of the newest release.
func lastRelease() string {
	all := releases.All()
	return all[len(all)-1]
}

// filesAt returns the files of a commit.
func filesAt(commit string) (fs.FS, error) {
	var stderr bytes.Buffer
	git := exec.Command("git", "-C", root, "archive", "--format=zip", "-0", commit)
	git.Stderr = &stderr
	data, err := git.Output()
	if err != nil {
		return nil, fmt.Errorf("read release %s: %w: %s; this check needs a clone with the full history (git fetch --unshallow)", commit, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return zip.NewReader(bytes.NewReader(data), int64(len(data)))
}

func releaseFiles(t *testing.T, commit string) fs.FS {
	t.Helper()
	skipUnlessCompat(t)
	files, err := filesAt(commit)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func mapFS(contents map[string]string) fs.FS {
	files := make(fstest.MapFS)
	for name, text := range contents {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

// unpack copies files to a temporary directory.
func unpack(t *testing.T, files fs.FS) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMissingReleaseIsAnError(t *testing.T) {
	if _, err := filesAt(strings.Repeat("1", 40)); err == nil || !strings.Contains(err.Error(), "--unshallow") {
		t.Errorf("error %v, want one that says how to fetch the release", err)
	}
}
