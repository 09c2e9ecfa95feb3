package gotree

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const testdataArchive = `
-- both/go.mod --
module example.org/shop
-- both/wire/wire.go --
package wire
-- both/wire/testdata/deep/same --
same
-- base/wire/testdata/edited --
old
-- head/wire/testdata/edited --
new
-- base/wire/testdata/removed/case --
old
-- head/wire/testdata/added/case --
new
-- base/wire/testdata/now-a-directory --
old
-- head/wire/testdata/now-a-directory/file --
new
-- base/wire/testdata/now-a-file/file --
old
-- head/wire/testdata/now-a-file --
new
-- base/schemas/frame --
old
-- head/schemas/frame --
new
-- both/docs/manual --
same
`

func TestViewHasTheFilesOfTheBase(t *testing.T) {
	head, overlay := writeSides(t, testdataArchive)
	dir := filepath.Join(head.Dir, "wire")
	if err := os.Symlink("../schemas", filepath.Join(dir, "linked")); err != nil {
		t.Skip(err)
	}
	base, err := head.Base(t.Context(), overlay)
	if err != nil {
		t.Fatal(err)
	}
	view, err := base.View(head.Dir, dir, slices.Collect(maps.Keys(overlay)))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(view.Path(dir))

	var walked []string
	err = filepath.WalkDir("testdata", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			walked = append(walked, filepath.ToSlash(name))
		}
		return err
	})
	want := []string{"testdata/deep/same", "testdata/edited", "testdata/now-a-directory", "testdata/now-a-file/file", "testdata/removed/case"}
	if err != nil || !slices.Equal(walked, want) {
		t.Errorf("a walk finds %q and %v, want %q", walked, err, want)
	}
	if _, err := os.Stat("testdata/added"); err == nil {
		t.Error("the view has a directory that only the working tree has")
	}
	for _, name := range append(walked, "../schemas/frame", "linked/frame", "../docs/manual", "wire.go") {
		if text, err := os.ReadFile(name); err != nil || strings.Contains(string(text), "new") {
			t.Errorf("%s: got %q and %v, want the text of the base", name, text, err)
		}
	}
	if text, err := os.ReadFile(filepath.Join(dir, "testdata", "edited")); err != nil || string(text) != "new\n" {
		t.Errorf("the working tree now has %q and %v", text, err)
	}
}
