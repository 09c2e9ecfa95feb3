//go:build !msgpathcounters

package provezero

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestCountingWithCgo(t *testing.T) {
	const counts = `
import "example.org/other/counters"

func Count(set counters.Set, site counters.Site, n *int) { counters.Decode(set, site, *n) }
`
	for _, tt := range []struct {
		name, cgo string
		files     map[string]string
		code      int
	}{
		{"a cgo file counts", "1", map[string]string{"traffic/native.go": "package traffic\n\nimport \"C\"\n" + counts}, 4},
		{"a file for cgo builds counts", "1", map[string]string{"traffic/native.go": "//go:build cgo\n\npackage traffic\n" + counts}, 4},
		{"only a cgo file imports what counts", "1", map[string]string{
			"node/link.go":     "package main\n\nimport \"C\"\nimport _ \"example.org/other/native\"\n",
			"native/native.go": "package native\n" + counts,
		}, 4},
		{"a cgo file does not count", "1", map[string]string{"traffic/native.go": "package traffic\n\nimport \"C\"\n"}, 0},
		{"production has no cgo", "0", map[string]string{"traffic/native.go": "package traffic\n\nimport \"C\"\n" + counts}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("CGO_ENABLED", tt.cgo)
			dir := otherModule(t, nil)
			for name, text := range tt.files {
				writeFile(t, filepath.Join(dir, name), []byte(text))
			}
			err := Prove(t.Context(), Options{Dir: dir, Node: "./node", Arches: oneArch}, io.Discard)
			if code := ExitCode(err); code != tt.code || code != 0 && !strings.Contains(fmt.Sprint(err), "native.go imports counters") {
				t.Errorf("exit %d, want %d, with the file named if it fails: %v", code, tt.code, err)
			}
		})
	}
}
