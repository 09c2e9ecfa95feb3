package instrument

import (
	"go/build"
	"path/filepath"
	"testing"
)

func TestMemmoveIsReplacedOnlyWhereTested(t *testing.T) {
	file := func(name string) string { return filepath.Join(build.Default.GOROOT, "src/runtime", name) }
	for _, test := range []struct {
		release, goarch, file string
		want                  bool
	}{
		{newest + ".9", "amd64", "memmove_amd64.s", true},
		{Oldest, "arm64", "memmove_arm64.s", true},
		{"go1.99.0", "amd64", "memmove_amd64.s", false},
		{"devel", "amd64", "memmove_amd64.s", false},
		{newest, "riscv64", "memmove_riscv64.s", false},
		{newest, "amd64", "memclr_amd64.s", false},
	} {
		if got := countingMemmove(test.release, test.goarch, file(test.file)) != nil; got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
