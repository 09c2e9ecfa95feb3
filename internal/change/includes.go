package change

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/gotree"
)

// HiddenInputs returns the changed files that C or assembly in the test binary of a package includes or links,
// and that are no input of its package. The go command does not know them, so neither an overlay nor the
// build cache applies to them.
func (c *Change) HiddenInputs(importPath string) (files []string) {
	for _, p := range c.Head.Deps(importPath) {
		if p.HasForeignCode() && p.Module.IsLocal() {
			isHidden := func(name string) bool { return c.Touches(name) && !slices.Contains(p.Inputs(), name) }
			files = append(files, filter(c.includedBy(p), isHidden)...)
		}
	}
	return files
}

var (
	// In a Go file, a directive is in a comment.
	inclusion  = regexp.MustCompile(`(?m)^[ \t/*]*[#.][ \t]*(?:include|import|incbin)[ \t]*["<]?([^"<>\s]+)`)
	definition = regexp.MustCompile(`(?m)^[ \t/*]*#[ \t]*define[ \t]+(\w+)[ \t]+["<]([^"<>]+)`)
)

// includesOf returns the names that a text includes, also through a macro that it defines.
func includesOf(text string) (names []string) {
	for _, match := range inclusion.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	for _, match := range definition.FindAllStringSubmatch(text, -1) {
		if slices.Contains(names, match[1]) {
			names = append(names, match[2])
		}
	}
	return names
}

// includedBy returns the files that the C and assembly of a package may read, under any condition.
func (c *Change) includedBy(p *gotree.Package) (files []string) {
	directories, libraries := searchPath(p)
	add := func(name, beside string) {
		found := filesNamed(c.Head, name, append([]string{beside}, directories...))
		if len(found) == 0 && len(p.CgoFiles) > 0 { // pkg-config or the environment may name any other directory
			suffix := string(filepath.Separator) + strings.TrimLeft(filepath.Clean(name), "./")
			found = filter(c.filesAround(p), func(path string) bool { return strings.HasSuffix(path, suffix) })
		}
		files = append(files, filter(found, func(path string) bool { return !slices.Contains(files, path) })...)
	}
	for _, name := range slices.Concat(p.CgoFiles, p.ForeignFiles()) {
		add(name, p.Dir)
	}
	for i := 0; i < len(files); i++ { // the list grows
		text, _ := c.Head.ReadFile(files[i]) // the compiler reports one that cannot be read
		for _, name := range includesOf(string(text)) {
			add(name, filepath.Dir(files[i]))
		}
	}
	for _, name := range libraries {
		add(name, p.Dir)
	}
	return files
}

// filesNamed returns the files that a name stands for in some directories.
func filesNamed(t *gotree.Tree, name string, directories []string) (files []string) {
	for _, dir := range directories {
		path := filepath.Clean(name)
		if !filepath.IsAbs(name) {
			path = filepath.Join(dir, name)
		}
		if t.Has(path) && !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	return files
}

// filesAround returns the files of a package's module, and the changed files outside of it.
func (c *Change) filesAround(p *gotree.Package) []string {
	if files, ok := c.moduleFiles[p.Module.Dir]; ok {
		return files
	}
	files := filter(c.Files, c.Head.Has)
	_ = filepath.WalkDir(p.Module.Dir, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // the compiler cannot read it either
		case entry.IsDir() && entry.Name() == ".git":
			return filepath.SkipDir
		case !entry.IsDir() && !c.Touches(name):
			files = append(files, name)
		}
		return nil
	})
	c.moduleFiles[p.Module.Dir] = files
	return files
}

// searchPath returns the directories and the files that the #cgo lines of a package name.
func searchPath(p *gotree.Package) (directories, files []string) {
	directories = []string{p.Dir}
	flags := strings.Join(slices.Concat(p.CgoCPPFLAGS, p.CgoCFLAGS, p.CgoCXXFLAGS, p.CgoLDFLAGS), ",")
	for word := range strings.SplitSeq(flags, ",") { // -Wl has a list of its own
		switch {
		case strings.HasPrefix(word, "-I") || strings.HasPrefix(word, "-L"): // go list has made it absolute
			directories = append(directories, word[len("-I"):])
		case strings.HasPrefix(word, "-l"):
			files = append(files, "lib"+word[len("-l"):]+".a")
		case !strings.HasPrefix(word, "-"): // an archive, or the argument of a flag such as -isystem
			directories, files = append(directories, word), append(files, word)
		}
	}
	return directories, files
}
