package gotree

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// writeSides extracts an archive whose files are under base/ (before a change), head/ (after it) or both/ (unchanged).
// It returns the working tree, and the overlay that turns it into the base.
func writeSides(t *testing.T, archive string) (*Tree, Overlay) {
	t.Helper()
	root, err := RealPath(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files := txtar.Parse([]byte(archive))
	overlay := make(Overlay)
	for i, file := range files.Files {
		side, name, _ := strings.Cut(file.Name, "/")
		inHead := filepath.Join(root, "head", name)
		switch _, isKnown := overlay[inHead]; {
		case side == "both":
			files.Files[i].Name = "head/" + name
		case side == "base":
			overlay[inHead] = filepath.Join(root, file.Name)
		case !isKnown:
			overlay[inHead] = ""
		}
	}
	if err := txtar.Write(files, root); err != nil {
		t.Fatal(err)
	}
	head, err := Open(t.Context(), Options{Dir: filepath.Join(root, "head")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(head.Close)
	return head, overlay
}

// In vendored, the change upgrades the module lib, which loses a package, and removes the module gone. The base's
// vendored copy of lib is patched.
const vendored = `
-- base/go.mod --
module example.org/shop

go 1.24

require (
	example.org/gone v0.1.0
	example.org/lib v1.0.0
	example.org/same v1.0.0
	example.org/unused v1.0.0
)

replace example.org/same => example.org/fork v1.0.1
-- head/go.mod --
module example.org/shop

go 1.24

require (
	example.org/lib v1.1.0
	example.org/same v1.0.0
)

replace example.org/same => example.org/fork v1.0.1
-- base/vendor/modules.txt --
HEADER# example.org/gone v0.1.0
## explicit
example.org/gone
# example.org/lib v1.0.0
## explicit; go 1.21
example.org/lib
example.org/lib/internal/old
# example.org/same v1.0.0 => example.org/fork v1.0.1
## explicit; go 1.22
example.org/same
# example.org/unused v1.0.0
## explicit; go 1.22
# example.org/same => example.org/fork v1.0.1
-- head/vendor/modules.txt --
HEADER# example.org/lib v1.1.0
## explicit; go 1.23
example.org/lib
# example.org/same v1.0.0 => example.org/fork v1.0.1
## explicit; go 1.22
example.org/same
# example.org/same => example.org/fork v1.0.1
-- base/vendor/example.org/gone/gone.go --
package gone
-- base/vendor/example.org/lib/internal/old/old.go --
package old

const Name = "patched"
-- base/vendor/example.org/lib/lib.go --
package lib

import (
	_ "example.org/gone"
	"example.org/lib/internal/old"
)

const Name = old.Name
-- head/vendor/example.org/lib/lib.go --
package lib

const Name = "new"
-- both/vendor/example.org/same/same.go --
package same
-- both/shop_test.go --
package shop

import (
	"testing"

	"example.org/lib"
	_ "example.org/same"
)

func TestName(*testing.T) { println(lib.Name) }
`

func TestBaseComesFromItsOwnVendor(t *testing.T) {
	const workspace = "-- both/go.work --\ngo 1.24\n\nuse .\n\nreplace example.org/same => example.org/fork v1.0.1\n"
	for _, tt := range []struct{ name, header, extraFiles, flags string }{
		{"module", "", "", ""},
		{"explicit flag", "", "", "-mod=vendor"},
		{"workspace", "## workspace\n", workspace, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("GOPROXY", "off")
			t.Setenv("GOWORK", "")
			t.Setenv("GOFLAGS", tt.flags)
			head, overlay := writeSides(t, strings.ReplaceAll(vendored, "HEADER", tt.header)+tt.extraFiles)
			base, err := head.Base(t.Context(), overlay)
			if err != nil || base.Broken != nil {
				t.Fatalf("got %v and the base %+v", err, base)
			}

			if m := base.Packages["example.org/lib"].Module; m.Source() != "v1.0.0" || m.GoVersion != "1.21" || m.IsLocal() {
				t.Errorf("the base has %+v, want the release v1.0.0 for Go 1.21", m)
			}
			was, is := base.Packages["example.org/same"], head.Packages["example.org/same"]
			if was.Dir != is.Dir || was.Module.Source() != is.Module.Source() || was.Module.GoVersion != is.Module.GoVersion {
				t.Errorf("an unchanged module is %+v in %s, and was %+v in %s", is.Module, is.Dir, was.Module, was.Dir)
			}

			binary, err := base.Build(t.Context(), Build{Package: "example.org/shop"})
			if err != nil {
				t.Fatal(err)
			}
			if result, err := binary.Run(t.Context(), Run{Tests: "."}); err != nil || !strings.Contains(string(result.Output), "patched") {
				t.Errorf("the base printed %q and %v, want what its vendor has", result.Output, err)
			}
			if _, err := os.Stat(filepath.Join(head.Dir, "go.work.sum")); err == nil {
				t.Error("the base has left a go.work.sum")
			}
		})
	}
}
