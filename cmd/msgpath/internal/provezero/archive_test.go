//go:build !msgpathcounters

package provezero

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// This test also fails when a new Go release changes the format of object files.
func TestReadArchiveAgreesWithObjdump(t *testing.T) {
	t.Parallel()
	const pkg = "github.com/msgpath/msgpath/message"
	g := goTool{dir: "../../../.."}
	if err := g.findObjdumpAndNm(t.Context()); err != nil {
		t.Fatal(err)
	}
	// symbol matches only names with a slash: object files refer to the compiler's built-in runtime functions by
	// number.
	symbol := regexp.MustCompile(`R_\w+:([\w/.:*()]+/[\w/.:*()]+)`)
	for _, arch := range Architectures() {
		archives, err := g.compileArchives(t.Context(), build{arch: arch}, []string{pkg})
		if err != nil {
			t.Fatal(err)
		}
		got, err := readArchive(archives[pkg])
		want, wantErr := g.disassemble(t.Context(), archives[pkg])
		if err := errors.Join(err, wantErr); err != nil {
			t.Fatal(err)
		}
		names := slices.Sorted(maps.Keys(want.functions))
		if gotNames := slices.Sorted(maps.Keys(got.functions)); !slices.Equal(gotNames, names) || got.initTaskSize != want.initTaskSize || got.initTaskSize == "" {
			t.Fatalf("%s: init task %q and functions %q, want %q and %q", arch, got.initTaskSize, gotNames, want.initTaskSize, names)
		}
		symbols := 0
		for _, name := range names {
			body := got.functions[name][0]
			code, relocs := body.code, body.relocs
			for _, in := range want.functions[name] {
				bytes := in.code
				if arch == "arm64" { // objdump prints a little-endian word, not bytes
					bytes = bytes[6:] + bytes[4:6] + bytes[2:4] + bytes[:2]
				}
				var found bool
				if code, found = strings.CutPrefix(code, bytes); !found {
					t.Fatalf("%s: %s lacks %q", arch, name, in.text)
				}
				for _, m := range symbol.FindAllStringSubmatch(in.relocs, -1) {
					symbols++
					if _, relocs, found = strings.Cut(relocs, strings.TrimSuffix(strconv.Quote(m[1]), `"`)); !found {
						t.Fatalf("%s: %s lacks the relocation %s:\n%s", arch, name, m[0], body.relocs)
					}
				}
			}
		}
		if symbols < 100 {
			t.Errorf("%s: only %d relocations were compared", arch, symbols)
		}
	}
}

func TestReadArchiveRefuses(t *testing.T) {
	header := "!<arch>\n_go_.o " + strings.Repeat(" ", 53) + "go object\n!\n"
	for _, text := range []string{"", "no archive", header + "\x00go999ld", header + objectMagic} {
		path := filepath.Join(t.TempDir(), "archive")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readArchive(path); !errors.Is(err, errUnknownFormat) {
			t.Errorf("%q: error %v, want %v", text, err, errUnknownFormat)
		}
	}
}
