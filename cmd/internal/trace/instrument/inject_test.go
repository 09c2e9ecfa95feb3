package instrument

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestMemmoveIsReplacedOnlyWhereItFits(t *testing.T) {
	goroot := strings.TrimSpace(runGo(t, "", "env", "GOROOT"))
	file := func(name string) string { return filepath.Join(goroot, "src/runtime", name) }
	for _, test := range []struct {
		goos, goarch, file string
		want               bool
	}{
		{"linux", "amd64", "memmove_amd64.s", true},
		{"darwin", "arm64", "memmove_arm64.s", true},
		{"plan9", "amd64", "memmove_amd64.s", false},
		{"linux", "riscv64", "memmove_riscv64.s", false},
		{"linux", "amd64", "memclr_amd64.s", false},
	} {
		if got := countingMemmove(test.goos, test.goarch, file(test.file)) != nil; got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
