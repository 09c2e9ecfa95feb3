package gotree

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// NestedModules returns the directories of the modules that a wildcard pattern would match if they were in the
// workspace. The go command silently leaves them out.
func (t *Tree) NestedModules() (dirs []string) {
	for _, pattern := range t.Patterns {
		root := t.wildcardRoot(pattern)
		if root == "" {
			continue
		}
		_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil: // the go command cannot read this entry either
			case entry.IsDir() && name != root && IsHidden(entry.Name()):
				return filepath.SkipDir
			case entry.Name() == "go.mod" && !slices.Contains(t.Modules, filepath.Dir(name)):
				dirs = append(dirs, filepath.Dir(name))
			}
			return nil
		})
	}
	return dirs
}

// IsHidden reports whether a search for a module's own packages should skip a directory with this base name.
func IsHidden(dir string) bool {
	return strings.HasPrefix(dir, ".") || strings.HasPrefix(dir, "_") || slices.Contains([]string{"testdata", "vendor", "node_modules"}, dir)
}
