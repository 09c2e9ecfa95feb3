package gotree

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestRealPathIgnoresHowTheDirectoryWasEntered(t *testing.T) {
	parent, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir, link := filepath.Join(parent, "Shop"), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Symlink(dir, link)); err != nil {
		t.Fatal(err)
	}
	spellings := []string{dir, link}
	if lowerCase := filepath.Join(parent, "shop"); Overlay(nil).Has(lowerCase) { // as on macOS
		spellings = append(spellings, lowerCase)
	}
	for _, spelling := range spellings {
		t.Chdir(spelling)
		for name, want := range map[string]string{".": dir, "..": parent, link: dir} {
			if got, err := RealPath(name); err != nil || got != want {
				t.Errorf("in %s, %s is %q (%v), want %q", spelling, name, got, err, want)
			}
		}
	}
}

func TestUserOverlayThroughSymlink(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	flag, err := Overlay{link + "/added/a.go": link + "/a.txt", link + "/removed.go": ""}.saveAsFlag(dir)
	if err != nil {
		t.Fatal(err)
	}
	want := Overlay{link + "/added/a.go": dir + "/a.txt", dir + "/added/a.go": dir + "/a.txt", link + "/removed.go": "", dir + "/removed.go": ""}
	if got, err := readUserOverlay(Env{"GOFLAGS": "'" + flag + "'"}, dir); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
