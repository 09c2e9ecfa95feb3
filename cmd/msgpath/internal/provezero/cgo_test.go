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
	const (
		cgoHeader      = "package traffic\n\nimport \"C\"\n"
		importCounters = "import \"example.org/other/counters\"\n"
		countingCode   = importCounters + "func Count(set counters.Set) { counters.Decode(set, counters.Site{}, 1) }\n"
	)
	type files map[string]string
	for _, tt := range []struct {
		name, cgo, arch string
		files           files
		refused         bool
	}{
		{"a cgo file counts", "1", "amd64", files{"traffic/native.go": cgoHeader + countingCode}, true},
		{"under another name", "1", "amd64", files{"traffic/native.go": cgoHeader + "import c \"example.org/other/counters\"\nconst on = c.Enabled\n"}, true},
		{"with a dot import", "1", "amd64", files{"traffic/native.go": cgoHeader + "import . \"example.org/other/counters\"\nconst on = Enabled\n"}, true},
		{"a file for cgo builds counts", "1", "amd64", files{"traffic/native.go": "//go:build cgo\n\npackage traffic\n" + countingCode}, true},
		{"only a cgo file imports what counts", "1", "amd64", files{
			"node/link.go":     "package main\n\nimport \"C\"\nimport _ \"example.org/other/native\"\n",
			"native/native.go": "package native\n" + countingCode,
		}, true},
		{"for the compared architecture", "1", "arm64", files{"traffic/native_arm64.go": cgoHeader + countingCode}, true},
		{"for another architecture", "1", "amd64", files{"traffic/native_arm64.go": cgoHeader + countingCode}, false},
		{"a cgo file holds a Set", "1", "amd64", files{"traffic/native.go": cgoHeader + importCounters + "var Held counters.Set = counters.New()\n"}, false},
		{"production has no cgo", "0", "amd64", files{"traffic/native.go": cgoHeader + countingCode}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("CGO_ENABLED", tt.cgo)
			dir := otherModule(t, nil)
			for name, text := range tt.files {
				writeFile(t, filepath.Join(dir, name), []byte(text))
			}
			err := Prove(t.Context(), Options{Dir: dir, Node: "./node", Arches: []string{tt.arch}, CodeOnly: true}, io.Discard)
			switch {
			case !tt.refused && err != nil:
				t.Error(err)
			case tt.refused && (ExitCode(err) != 4 || !strings.Contains(fmt.Sprint(err), "/native")):
				t.Errorf("exit %d, error %v; want 4 and the file named", ExitCode(err), err)
			}
		})
	}
}
