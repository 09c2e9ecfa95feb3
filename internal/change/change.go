package change

import (
	"bytes"
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/internal/gotree"
)

// A Change is the difference between two trees in one directory.
type Change struct {
	Base, Head *gotree.Tree

	Files    []string   // absolute names of those that differ or that one side lacks, sorted
	Packages []*Package // the checked packages of Head whose code differs, apart from tests and comments

	// OtherFiles are the changed files that are not a build input on either side. A program may read
	// them at run time.
	OtherFiles []string
}

// A Package is a package whose code has changed.
type Package struct {
	ImportPath    string
	Before, After *Code // Before has no files if the base lacks the package

	// Former is the base's code that After stands for. It is Before, unless the package had another import path.
	Former *Code
}

// A Line is a line of a file, by its absolute name. Like a call stack, it follows //line directives.
type Line struct {
	File   string
	Number int
}

// Compare orders lines by file and number.
func (l Line) Compare(other Line) int {
	return cmp.Or(cmp.Compare(l.File, other.File), cmp.Compare(l.Number, other.Number))
}

// Of compares a working tree with its base.
func Of(base, head *gotree.Tree) *Change {
	c := &Change{Base: base, Head: head}
	candidates := slices.Sorted(maps.Keys(base.Overlay)) // it includes those of head
	c.Files = slices.DeleteFunc(candidates, func(name string) bool {
		before, errBefore := base.ReadFile(name)
		after, errAfter := head.ReadFile(name)
		return (errBefore == nil) == (errAfter == nil) && bytes.Equal(before, after)
	})
	c.OtherFiles = c.filesOfNoPackage()
	for _, p := range head.Checked {
		if changed := c.compare(base.Packages[p.ImportPath], p); changed != nil {
			changed.Former = c.formerCode(changed)
			c.Packages = append(c.Packages, changed)
		}
	}
	return c
}

// compare returns nil if two versions of a package have the same code.
func (c *Change) compare(before, after *gotree.Package) *Package {
	sameForeignCode := !c.differ(before.ForeignFiles(), after.ForeignFiles())
	if sameForeignCode && !c.differ(before.SourceFiles(), after.SourceFiles()) {
		return nil
	}
	p := &Package{
		ImportPath: after.ImportPath,
		Before:     readCode(c.Base, before, before.SourceFiles()),
		After:      readCode(c.Head, after, after.SourceFiles()),
	}
	if sameForeignCode && p.Before.isSameAs(p.After) {
		return nil
	}
	return p
}

// formerCode returns the base's code of a package, also if its module has been renamed or the package has moved.
func (c *Change) formerCode(p *Package) *Code {
	if len(p.Before.Package.SourceFiles()) > 0 {
		return p.Before
	}
	former := c.Base.Packages[c.Moves()[p.ImportPath]]
	for _, old := range c.Base.Checked {
		if old.Dir == p.After.Package.Dir && len(old.SourceFiles()) > 0 {
			former = old
		}
	}
	if former == nil {
		return p.Before
	}
	return readCode(c.Base, former, former.SourceFiles())
}

// differ reports whether two lists have other files, or a file that has changed.
func (c *Change) differ(before, after []string) bool {
	return !slices.Equal(before, after) || slices.ContainsFunc(after, c.Touches)
}

// Touches reports whether a file is among [Change.Files].
func (c *Change) Touches(file string) bool {
	_, found := slices.BinarySearch(c.Files, file)
	return found
}

// Package returns a package if its code has changed, and else nil.
func (c *Change) Package(importPath string) *Package {
	if i := slices.IndexFunc(c.Packages, func(p *Package) bool { return p.ImportPath == importPath }); i >= 0 {
		return c.Packages[i]
	}
	return nil
}

// Functions returns the functions of the working tree that the base lacks, or has with other code. A
// function that has moved to another file of its package has not changed.
func (c *Change) Functions() (changed []*Function) {
	for _, p := range c.Packages {
		changed = append(changed, p.After.without(p.Before)...)
	}
	return changed
}

// ReplacedFunctions returns the functions of the base that the change has edited or removed.
func (c *Change) ReplacedFunctions() (replaced []*Function) {
	for _, p := range c.Packages {
		replaced = append(replaced, p.Before.without(p.After)...)
	}
	return replaced
}

// IsNewLine reports whether a line of a file of the working tree is in a changed package whose base lacks
// that text. No line of a test is new.
func (c *Change) IsNewLine(file, text string) bool {
	for _, p := range c.Packages {
		if p.After.Package.Dir == filepath.Dir(file) && slices.Contains(p.After.Package.SourceFiles(), file) {
			return !p.Before.lines[squeezed(text)]
		}
	}
	return false
}

// filesOfNoPackage returns the changed files that the go command reads on neither side.
func (c *Change) filesOfNoPackage() []string {
	inputs := make(map[string]bool)
	for _, t := range []*gotree.Tree{c.Base, c.Head} {
		for _, p := range t.Packages {
			for _, name := range slices.Concat(p.Inputs(), p.TestInputs()) {
				inputs[name] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Files), func(name string) bool { return inputs[name] || gotree.IsModuleFile(name) })
}
