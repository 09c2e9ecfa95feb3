package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A program panics at its start if two of its packages register a schema under one path, so a bare name such as
// message.proto would clash with an application's. The header of generated code states the path that it registers.
func TestSchemasAreRegisteredWithTheirDirectory(t *testing.T) {
	schemas := 0
	for _, name := range tracked(t) {
		stem, isSchema := strings.CutSuffix(name, ".pb.go")
		if !isSchema || strings.Contains(name, "testdata/") {
			continue
		}
		schemas++
		code, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(code), "\n// source: "+stem+".proto") {
			t.Errorf("%s does not register its schema as %s.proto: write it with make generate", name, stem)
		}
	}
	if schemas == 0 {
		t.Error("no generated code was found")
	}
}
