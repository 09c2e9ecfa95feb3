package annotate

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

// location is a line of a file, whose name is relative to the repository.
type location struct {
	file string
	line int
}

// checkout is a working tree and the Go modules in it.
type checkout struct {
	root             string
	currentModuleDir string            // directory of the module that contains the working directory
	modules          map[string]string // module paths by directory
}

func findCheckout() (checkout, error) {
	dir, err := gotree.RealPath(".")
	if err != nil {
		return checkout{}, fmt.Errorf("annotate: find the repository: %w", err)
	}
	c := checkout{currentModuleDir: findUpwards(dir, "go.mod"), modules: make(map[string]string)}
	c.root = findUpwards(c.currentModuleDir, ".git")
	err = filepath.WalkDir(c.root, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // skip an unreadable directory; at worst an annotation loses its location
		case entry.IsDir() && name != c.root && slices.Contains([]string{".git", "vendor", "testdata", "node_modules"}, entry.Name()):
			return filepath.SkipDir
		case entry.Name() == "go.mod":
			if text, err := os.ReadFile(name); err == nil {
				c.modules[filepath.Dir(name)] = modfile.ModulePath(text)
			}
		}
		return nil
	})
	return c, err
}

// findUpwards returns the nearest directory from start upwards that contains marker, or start if there is none.
func findUpwards(start, marker string) string {
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
			return dir
		}
	}
	return start
}

// locate parses lines of the form "file:number", and returns those whose file is in the repository.
func (c checkout) locate(lines []string) (found []location) {
	for _, text := range lines {
		name, number, _ := strings.Cut(text, ":")
		line, err := strconv.Atoi(number)
		if file := c.findFile(name); err == nil && line > 0 && file != "" {
			found = append(found, location{file, line})
		}
	}
	return found
}

// findFile returns the path of a file relative to the repository. name is relative to a module, or begins with the
// module's path. findFile returns "" unless the file is in the current module or in exactly one other.
func (c checkout) findFile(name string) string {
	if file := c.relative(filepath.Join(c.currentModuleDir, name)); file != "" {
		return file
	}
	var found []string
	for dir, module := range c.modules {
		if file := c.relative(filepath.Join(dir, strings.TrimPrefix(name, module+"/"))); file != "" && !slices.Contains(found, file) {
			found = append(found, file)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// relative returns the path of the file name relative to the repository, or "" if it is not a regular file in there.
func (c checkout) relative(name string) string {
	absolute, err := gotree.RealPath(name)
	if err != nil {
		return ""
	}
	file, err := filepath.Rel(c.root, absolute)
	if err != nil || !filepath.IsLocal(file) {
		return ""
	}
	if info, err := os.Stat(absolute); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return filepath.ToSlash(file)
}
