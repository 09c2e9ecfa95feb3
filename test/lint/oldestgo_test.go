package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A user's Go compiles the Go files that these embed directives name into the traced or checked program.
var injectedSources = []string{
	"internal/trace/recorder/source.go",
	"internal/trace/recorder/tracefile/source.go",
	"cmd/internal/check/alias/toolchain.go",
}

// A build constraint with the oldest supported release keeps go fix from using newer features in a file, and makes go
// vet report them. No other test would notice one, because the tests run with the newest release.
func TestInjectedFilesNameTheOldestGo(t *testing.T) {
	submatch := func(file, pattern string) string {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s has no line like %s", file, pattern)
		}
		return string(match[1])
	}
	oldest := submatch("cmd/internal/trace/instrument/inject.go", `Oldest += "(.*)"`)
	files := goFiles(t)
	for _, source := range injectedSources {
		numInjected := 0
		for pattern := range strings.FieldsSeq(submatch(source, `//go:embed (.*)`)) {
			for name, file := range files {
				if isInjected, _ := path.Match(path.Join(path.Dir(source), pattern), name); !isInjected {
					continue
				}
				numInjected++
				if file.GoVersion != oldest {
					t.Errorf("%s is compiled by the user's Go: begin it with //go:build %s", name, oldest)
				}
			}
		}
		if numInjected == 0 {
			t.Errorf("%s embeds no Go file", source)
		}
	}
}
