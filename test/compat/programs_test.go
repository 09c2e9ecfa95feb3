package compat

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"

	"github.com/msgpath/msgpath/internal/testutil"
)

const modulePath = "github.com/msgpath/msgpath"

// The programs that the last release shows to its users must compile against this checkout. They are put into a module
// of their own, so that they can import only what a user's program can.
func TestProgramsOfLastReleaseCompile(t *testing.T) {
	release := releaseFiles(t, lastRelease())
	files := make(map[string]string)
	for kind, found := range map[string]map[string]string{
		"programs in examples":                examplePrograms(t, release),
		"Example tests that its manual links": linkedExampleTests(t, release),
		"programs that its manual prints":     printedPrograms(t, release),
	} {
		if len(found) == 0 {
			t.Errorf("found no %s in release %s", kind, lastRelease())
		}
		maps.Copy(files, found)
	}
	// Each package is named, because ./... would silently skip one whose files are all excluded by build tags.
	packages := make(map[string]bool)
	for name := range files {
		if path.Ext(name) == ".go" {
			packages["./"+path.Dir(name)] = true
		}
	}
	t.Log("files:", slices.Sorted(maps.Keys(files)))
	files["go.mod"], files["go.sum"] = userModule(t, release)

	// With -export and -test, go list compiles the packages and their tests, but does not spend time on linking them.
	// With -trimpath and without cgo, it shares the compiled dependencies of buildProgram.
	list := exec.CommandContext(t.Context(), "go", "list", "-export", "-test", "-mod=mod", "-buildvcs=false", "-trimpath", "-tags=msgpathcounters")
	list.Args = slices.AppendSeq(list.Args, maps.Keys(packages))
	list.Dir = unpack(t, mapFS(files))
	list.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", testutil.FastCompiler)
	list.Stderr = t.Output()
	if err := list.Run(); err != nil {
		t.Errorf("the programs of release %s do not compile against this checkout: %v", lastRelease(), err)
	}
}

// examplePrograms returns the Go files of the programs in examples, by name. It omits their tests, which may import
// internal packages.
func examplePrograms(t *testing.T, release fs.FS) map[string]string {
	t.Helper()
	files := readMatching(t, release, "examples/*/*.go")
	maps.DeleteFunc(files, func(name, _ string) bool { return strings.HasSuffix(name, "_test.go") })
	return files
}

// exampleLink matches a relative Markdown link to a file of Example tests, such as [example](../node/example_test.go).
var exampleLink = regexp.MustCompile(`\]\(((?:[\w.-]+/)*example\w*_test\.go)[#)]`)

// linkedExampleTests returns the files of Example tests that the manual links, by name.
func linkedExampleTests(t *testing.T, release fs.FS) map[string]string {
	t.Helper()
	files := make(map[string]string)
	for page, text := range manual(t, release) {
		for _, link := range exampleLink.FindAllStringSubmatch(text, -1) {
			name := path.Join(path.Dir(page), link[1])
			files[name] = readFile(t, release, name)
		}
	}
	return files
}

// printedFile matches a code block that is a whole Go file. Its groups are the source, the package's name and the
// file's name, which the manual gives in the package clause:
//
//	package main // main_test.go
var printedFile = regexp.MustCompile("(?ms)^```go\n(package (\\w+)(?: // (\\w+\\.go))?\n.*?)^```$")

// printedPrograms returns the whole Go files that the manual prints, by name. Each package of a page gets a directory,
// in which a later version of a file replaces an earlier one. A page that prints no import of msgpath is omitted: its
// programs are only the input of a command.
func printedPrograms(t *testing.T, release fs.FS) map[string]string {
	t.Helper()
	files := make(map[string]string)
	for page, text := range manual(t, release) {
		blocks := printedFile.FindAllStringSubmatch(text, -1)
		if !slices.ContainsFunc(blocks, func(block []string) bool { return strings.Contains(block[1], `"`+modulePath) }) {
			continue
		}
		for _, block := range blocks {
			source, pkg, name := block[1], block[2], cmp.Or(block[3], "main.go")
			files[path.Join(strings.TrimSuffix(page, ".md"), pkg, name)] = source
		}
	}
	return files
}

// userModule returns the go.mod and go.sum of a module that uses this checkout. It also has the requirements of those
// examples that are modules of their own, such as the client of NATS.
func userModule(t *testing.T, release fs.FS) (goMod, goSum string) {
	t.Helper()
	checkout, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	released, err := modfile.Parse("go.mod", []byte(readFile(t, release, "go.mod")), nil)
	if err != nil {
		t.Fatal(err)
	}
	goMod = "module example.org/user\n" +
		"go " + released.Go.Version + "\n" +
		"require " + modulePath + " v0.0.0\n" +
		"replace " + modulePath + " => " + modfile.AutoQuote(checkout) + "\n" +
		"replace " + countersPath + " => " + modfile.AutoQuote(filepath.Join(checkout, "counters")) + "\n"
	goSum = readFile(t, os.DirFS(root), "go.sum")
	for name, text := range readMatching(t, release, "examples/*/go.mod") {
		example, err := modfile.Parse(name, []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range example.Require {
			goMod += "require " + r.Mod.Path + " " + r.Mod.Version + "\n"
		}
		goSum += readFile(t, release, path.Join(path.Dir(name), "go.sum"))
	}
	return goMod, goSum
}

// manual returns the pages of a release's manual, by name.
func manual(t *testing.T, release fs.FS) map[string]string {
	t.Helper()
	pages := readMatching(t, release, "*.md")
	maps.Copy(pages, readMatching(t, release, "docs/*.md"))
	return pages
}

// readMatching returns the contents of the files that match pattern, by name.
func readMatching(t *testing.T, files fs.FS, pattern string) map[string]string {
	t.Helper()
	names, err := fs.Glob(files, pattern)
	if err != nil {
		t.Fatal(err)
	}
	contents := make(map[string]string)
	for _, name := range names {
		contents[name] = readFile(t, files, name)
	}
	return contents
}

func readFile(t *testing.T, files fs.FS, name string) string {
	t.Helper()
	data, err := fs.ReadFile(files, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
