//go:build !msgpathcounters

package provezero

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIgnoredOverlayIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source := []byte("package relay\n")
	writeFile(t, filepath.Join(dir, "go.mod"), []byte("module example.org/relay\n\ngo 1.26\n"))
	applied, ignored := filepath.Join(dir, "a.go"), filepath.Join(dir, "b.go")
	writeFile(t, applied, source)
	writeFile(t, ignored, source)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	compile := func(overlay map[string][]byte) error {
		_, err := goTool{dir: dir, tmp: t.TempDir()}.compileArchives(t.Context(), build{arch: "amd64", overlay: overlay}, []string{"example.org/relay"})
		return err
	}

	if err := compile(map[string][]byte{applied: source, ignored: source}); err != nil {
		t.Errorf("an overlay of all files: %v", err)
	}
	misspelled := filepath.Join(link, "b.go")
	err := compile(map[string][]byte{applied: source, misspelled: source})
	if !errors.Is(err, ErrNothing) || !strings.Contains(err.Error(), misspelled) {
		t.Errorf("error %v, want %v and %s named", err, ErrNothing, misspelled)
	}
}
