package change

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

const shopArchive = `
-- go.mod --
module example.org/shop

go 1.24
-- README --
-- wire/wire.go --
package wire

import _ "embed"

//go:embed sample
var Sample []byte

func Size() int { return 1 }
-- wire/wire_plan9.go --
package wire
-- wire/sample --
-- codec/codec.go --
package codec

import _ "example.org/shop/wire"
-- codec/codec_test.go --
package codec

import "testing"

const size = 1

func TestCodec(t *testing.T) {}

func BenchmarkCodec(b *testing.B) {}
-- other/other_test.go --
package other
`

func TestWhatAChangeAffects(t *testing.T) {
	dir := t.TempDir()
	if err := txtar.Write(txtar.Parse([]byte(shopArchive)), dir); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOWORK", "off")
	head, err := gotree.Open(t.Context(), gotree.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer head.Close()

	for _, tt := range []struct {
		file, inHead, inBase string // the base is the working tree with inBase in place of inHead
		want                 string
	}{
		{"README", "", "words", "other files"},
		{"wire/wire_plan9.go", "package wire", "package wire // words", "other files"},
		{"wire/sample", "", "bytes", "alters codec"},
		{"wire/wire.go", "func Size", "// Size has a comment.\nfunc Size", "alters codec"},
		{"wire/wire.go", "return 1", "return 2", "alters codec, code, functions"},
		{"wire/wire.go", "var Sample []byte", "var Sample string", "alters codec, code"},
		{"go.mod", "go 1.24", "go 1.23", "alters codec, alters other"},
		{"codec/codec_test.go", "T) {}", "T) { t.Skip() }", "alters codec"},
		{"codec/codec_test.go", "const size = 1", "", "alters codec"},
		{"codec/codec_test.go", "size = 1", "size = 2", "alters codec, edits benchmarks"},
	} {
		name := filepath.Join(head.Dir, tt.file)
		text, _ := os.ReadFile(name)
		old := filepath.Join(t.TempDir(), filepath.Base(name))
		if err := os.WriteFile(old, []byte(strings.Replace(string(text), tt.inHead, tt.inBase, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		base, err := head.Base(t.Context(), gotree.Overlay{name: old})
		if err != nil {
			t.Fatal(err)
		}
		c := Of(base, head)
		facts := map[string]bool{
			"alters codec":     c.Alters("example.org/shop/codec"),
			"alters other":     c.Alters("example.org/shop/other"),
			"edits benchmarks": c.EditsBenchmarks("example.org/shop/codec"),
			"code":             len(c.Packages) > 0,
			"functions":        len(c.Functions()) > 0,
			"other files":      len(c.OtherFiles) > 0,
		}
		maps.DeleteFunc(facts, func(_ string, holds bool) bool { return !holds })
		if got := strings.Join(slices.Sorted(maps.Keys(facts)), ", "); got != tt.want {
			t.Errorf("%s with %q for %q: got %q, want %q", tt.file, tt.inHead, tt.inBase, got, tt.want)
		}
	}
}
