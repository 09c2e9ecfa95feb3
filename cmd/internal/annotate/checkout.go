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

	"github.com/msgpath/msgpath/internal/gotree"
)

// location is a line of a file, whose name is relative to the repository.
type location struct {
	file string
	line int
}

// checkout is a working tree and the Go modules in it.
type checkout struct {
	root    string
	home    string            // directory of the module around the working directory
	modules map[string]string // module paths by directory
}

func findCheckout() (checkout, error) {
	dir, err := gotree.RealPath(".")
	if err != nil {
		return checkout{}, fmt.Errorf("annotate: find the repository: %w", err)
	}
	c := checkout{home: enclosing(dir, "go.mod"), modules: make(map[string]string)}
	c.root = enclosing(c.home, ".git")
	err = filepath.WalkDir(c.root, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // an unreadable directory costs a location at most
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

// enclosing returns the nearest directory from start upwards that contains marker, or start.
func enclosing(start, marker string) string {
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
			return dir
		}
	}
	return start
}

// locate returns those of a record's source lines that are in the repository.
func (c checkout) locate(lines []string) (found []location) {
	for _, text := range lines {
		name, number, _ := strings.Cut(text, ":")
		line, err := strconv.Atoi(number)
		if file := c.find(name); err == nil && line > 0 && file != "" {
			found = append(found, location{file, line})
		}
	}
	return found
}

// find resolves a file that is named relative to the main module, or by its import path. It
// returns "" unless the file is in the home module or in exactly one other.
func (c checkout) find(name string) string {
	if file := c.relative(filepath.Join(c.home, name)); file != "" {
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

// relative returns the name of a file within the repository, or "" if there is no such file.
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
