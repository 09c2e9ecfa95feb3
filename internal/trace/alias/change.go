package alias

import (
	"bytes"
	"go/ast"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Tree is one side of a change.
type Tree struct {
	Dir      string            // where the go command runs
	Env      []string          // added to the environment of the go command and the tests
	Packages map[string]string // directories by import path
}

// A Change is the difference between the packages of two trees, without their tests.
type Change struct {
	base, head  Tree
	packages    []string                     // import paths of those that differ
	previous    map[string]*previousCode     // by their directory in head
	oldTests    map[string]map[string][]byte // the base's test files, by import path and base name
	removesCopy bool
}

// previousCode is the base's version of a package.
type previousCode struct {
	functions map[string]*ast.FuncDecl
	lines     map[string]bool // see squeezed
}

// Compare finds the packages of head that differ from those of base. Later changes to the test files
// of base have no effect.
func Compare(base, head Tree) (*Change, error) {
	c := &Change{base: base, head: head, previous: make(map[string]*previousCode), oldTests: make(map[string]map[string][]byte)}
	isCode := func(name string) bool { return !isTestFile(name) }
	for _, path := range slices.Sorted(maps.Keys(head.Packages)) {
		was, err := readGoFiles(base.Packages[path], isCode)
		if err != nil {
			return nil, err
		}
		is, err := readGoFiles(head.Packages[path], isCode)
		if err != nil {
			return nil, err
		}
		if c.oldTests[path], err = readGoFiles(base.Packages[path], isTestFile); err != nil {
			return nil, err
		}
		if !maps.EqualFunc(was, is, bytes.Equal) {
			c.add(path, was, is)
		}
	}
	return c, nil
}

// RemovesCopy reports whether the source suggests that the change saves a copy or an allocation.
func (c *Change) RemovesCopy() bool { return c.removesCopy }

func (c *Change) add(path string, was, is map[string][]byte) {
	previous := &previousCode{functions: make(map[string]*ast.FuncDecl), lines: make(map[string]bool)}
	saved := make(map[string]int)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		for line := range strings.Lines(string(was[name])) {
			previous.lines[squeezed(line)] = true
		}
		s := parse(was[name])
		if s == nil || bytes.Equal(was[name], is[name]) {
			continue
		}
		countWork(saved, s, 1)
		for _, f := range s.functions() {
			previous.functions[nameOf(f)] = f
		}
	}
	for name, text := range is {
		if s := parse(text); s != nil && !bytes.Equal(was[name], text) {
			countWork(saved, s, -1)
		}
	}
	for _, n := range saved {
		c.removesCopy = c.removesCopy || n > 0
	}
	c.packages = append(c.packages, path)
	c.previous[c.head.Packages[path]] = previous
}

// isChanged reports whether the base's version of a package lacks a line of one of its files.
func (c *Change) isChanged(file, line string) bool {
	previous := c.previous[filepath.Dir(file)]
	return previous != nil && !isTestFile(file) && !previous.lines[squeezed(line)]
}

// squeezed drops the spaces of a line, which gofmt changes when the lines around it are edited.
func squeezed(line string) string { return strings.Join(strings.Fields(line), "") }

// readGoFiles returns the wanted Go files of a directory, by their base names. The directory "" has none.
func readGoFiles(dir string, wanted func(name string) bool) (map[string][]byte, error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := make(map[string][]byte)
	for _, entry := range entries {
		name := entry.Name()
		isIgnored := entry.IsDir() || name[0] == '.' || name[0] == '_' // as by the go command
		if isIgnored || filepath.Ext(name) != ".go" || !wanted(name) {
			continue
		}
		if files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	return files, nil
}
