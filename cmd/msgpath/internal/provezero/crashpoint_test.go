//go:build !msgpathcounters

package provezero

import (
	"maps"
	"testing"

	"golang.org/x/tools/go/packages"
)

// A crash point is a call at which the crash lab can end the process. In production, each package must have the same
// machine code with its crash points as without them. As a control, the crash lab's build must differ.
func TestCrashPointsLeaveNoCode(t *testing.T) {
	t.Parallel()
	const module = "github.com/msgpath/msgpath/"
	g := goTool{dir: "../../../..", tmp: t.TempDir()}
	if err := g.findObjdumpAndNm(t.Context()); err != nil {
		t.Fatal(err)
	}
	// The generic functions of package delivery are compiled where they are used, here in examples/orders.
	pkgs := []string{module + "archive", module + "archive/sqlite/internal/segments", module + "relay", module + "examples/orders"}
	sources, err := g.load(t.Context(), build{}, packages.NeedName|packages.NeedCompiledGoFiles|packages.NeedImports|
		packages.NeedTypes|packages.NeedTypesSizes|packages.NeedSyntax|packages.NeedTypesInfo, append(pkgs, module+"delivery")...)
	if err != nil {
		t.Fatal(err)
	}
	strippedFiles := make(map[string][]byte)
	for _, pkg := range sources {
		files, _, err := strip(pkg, module+"internal/base/crashpoint")
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(strippedFiles, files)
	}

	objects, err := g.compileObjects(t.Context(), pkgs,
		build{overlay: strippedFiles}, build{}, build{tags: "crashpoints"})
	if err != nil {
		t.Fatal(err)
	}
	reference, production, control := objects[0], objects[1], objects[2]
	for _, pkg := range pkgs {
		c := compare(production[pkg], reference[pkg])
		t.Logf("%s: %d of %d functions differ, %d bytes", pkg, len(c.differences), c.functionCount, c.codeBytes)
		for _, line := range c.lines() {
			t.Errorf("%s: %s", pkg, line)
		}
		if len(compare(control[pkg], reference[pkg]).differences) == 0 {
			t.Errorf("%s: the crash lab's build has no crash points either: the test proves nothing", pkg)
		}
	}
}
