package check

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// nestedModules returns the directories of the modules that a wildcard would reach if they were in the
// workspace. The go command leaves them out without a word.
func (t *tree) nestedModules() (dirs []string) {
	for _, root := range t.wildcardRoots {
		_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil: // the go command cannot read it either
			case entry.IsDir() && name != root && isHiddenFromGo(entry.Name()):
				return filepath.SkipDir
			case entry.Name() == "go.mod" && !slices.Contains(t.modules, filepath.Dir(name)):
				dirs = append(dirs, filepath.Dir(name))
			}
			return nil
		})
	}
	return dirs
}

func isHiddenFromGo(dir string) bool {
	return strings.HasPrefix(dir, ".") || strings.HasPrefix(dir, "_") || slices.Contains([]string{"testdata", "vendor", "node_modules"}, dir)
}

// hasBenchmarks reports whether a test file below a directory declares a benchmark.
func hasBenchmarks(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err == nil && !found && strings.HasSuffix(name, "_test.go") {
			source, _ := os.ReadFile(name) // a file that cannot be read has none
			found = len(benchmarksIn(source)) > 0
		}
		return nil
	})
	return found
}

// namesOf returns directories as the user would type them.
func (c *check) namesOf(dirs []string) string {
	var names []string
	for _, dir := range dirs {
		name, _ := relative(c.head.dir, dir)
		names = append(names, "./"+filepath.ToSlash(name))
	}
	return some(names)
}

// reportNestedModules names the modules outside the workspace that have changed Go files.
func (c *check) reportNestedModules(base *base) {
	changed := make(map[string]bool)
	for _, path := range base.change.Paths {
		if filepath.Ext(path) == ".go" || filepath.Base(path) == "go.mod" {
			changed[filepath.Dir(enclosing(filepath.Dir(filepath.Join(base.from, path)), "go.mod"))] = true
		}
	}
	if dirs := slices.DeleteFunc(c.head.nestedModules(), func(dir string) bool { return !changed[dir] }); len(dirs) > 0 {
		c.caveat("the change also touches a nested module, whose benchmarks did not run: %s", c.namesOf(dirs))
		c.note("to check a nested module, run %s in its directory, or add it to go.work", c.Name)
	}
}

// reportOtherFiles names the changed Go files of the main modules that are in no checked package, or
// that a build constraint leaves out. Coverage says nothing about them.
func (c *check) reportOtherFiles(base *base) {
	checked := make(map[string]bool)
	for _, p := range c.head.packages {
		for _, file := range sourceFiles(p) {
			checked[filepath.Join(p.Dir, file)] = true
		}
	}
	var others []string
	for _, path := range base.change.Paths {
		file := filepath.Join(base.from, path)
		module := filepath.Dir(enclosing(filepath.Dir(file), "go.mod"))
		inModule, _ := relative(module, file)
		isSource := filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") && exists(file)
		isHidden := slices.ContainsFunc(strings.Split(filepath.ToSlash(inModule), "/"), isHiddenFromGo)
		if isSource && !isHidden && !checked[file] && slices.Contains(c.head.modules, module) {
			others = append(others, path)
		}
	}
	if len(others) > 0 {
		c.caveat("the change also touches Go files outside these packages or this build: %s", some(others))
	}
}
