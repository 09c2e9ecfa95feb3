package change_test

import (
	"slices"
	"testing"

	"github.com/msgpath/msgpath/internal/gotree"
)

func TestHiddenInputs(t *testing.T) {
	t.Setenv("CGO_ENABLED", "1") // nothing is compiled
	const changed = "-1\n+2\n"
	c := changeOfArchive(t, `-- codec/codec.go --
package codec

// #cgo CFLAGS: -I../include
// #cgo LDFLAGS: -L${SRCDIR}/lib -lsearched -Wl,${SRCDIR}/lib/named.a
// #include <searched.h>
// #include <lib/api.h>
// #include <stdlib.h>
// #include "own.h"
import "C"
-- codec/fast.S --
.include "inner/macros.inc"
-- codec/inner/macros.inc --
`+changed+`-- codec/own.h --
#include "inner/first.h"
`+changed+`-- codec/inner/first.h --
#define TABLE "table.def"
#define SAMPLE "unused.h"
#include TABLE
#include "../../other/other.h"
-- codec/inner/table.def --
`+changed+`-- codec/inner/unused.h --
`+changed+`-- codec/lib/libsearched.a --
`+changed+`-- codec/lib/named.a --
`+changed+`-- include/searched.h --
`+changed+`-- vendored/include/lib/api.h --
#include "detail.h"
-- vendored/include/lib/detail.h --
`+changed+`-- vendored/own.h --
`+changed+`-- include/README --
`+changed+`-- other/other.go --
package other
-- other/other.h --
`+changed)

	var got []string
	for _, name := range c.HiddenInputs("example.org/shapes/codec") {
		name, _ = gotree.Relative(c.Head.Dir, name)
		got = append(got, name)
	}
	slices.Sort(got)
	want := []string{
		"codec/inner/macros.inc", "codec/inner/table.def", "codec/lib/libsearched.a", "codec/lib/named.a",
		"include/searched.h", "other/other.h",
		"vendored/include/lib/detail.h", // through a directory that only the environment could name
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
