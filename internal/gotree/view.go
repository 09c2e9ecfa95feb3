package gotree

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// A View is a temporary directory that stands for a repository, and in which a running program finds one
// side's version of the changed files. An overlay applies only to builds.
//
// It has copies of those files, and symbolic links to the rest of the working tree. Each testdata beside the way
// to a changed file or to the package is copied whole, because filepath.WalkDir does not follow links.
type View struct {
	Top  string // of the repository
	Root string // what stands for Top

	changed map[string]bool
	opened  map[string]bool // directories that cannot be links
}

// View makes the view for a program that runs in dir. top is the directory of the repository, and changed has
// the absolute names of the files that differ from the working tree.
func (t *Tree) View(top, dir string, changed []string) (*View, error) {
	root, err := os.MkdirTemp(t.Scratch, "view-")
	if err != nil {
		return nil, err
	}
	v := &View{Top: top, Root: root, changed: make(map[string]bool), opened: make(map[string]bool)}
	v.open(dir)
	for _, name := range changed {
		if v.Path(name) != name {
			v.changed[name] = true
			v.open(filepath.Dir(name))
		}
	}

	err = errors.Join(os.MkdirAll(v.Path(dir), 0o700), v.mirror(top, false))
	for name := range v.changed {
		if info, statErr := os.Stat(t.Actual(name)); statErr == nil && info.Mode().IsRegular() {
			err = errors.Join(err, v.copy(t.Actual(name), name))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("write the files of %s: %w", t.Name, err)
	}
	return v, nil
}

// In returns the tree in which the tests of a package also find a view if they begin at their source:
//
//	_, file, _, _ := runtime.Caller(0)
//
// The user's files that ask for their names get a //line directive. If there is none, it returns t itself.
func (t *Tree) In(v *View, pkg string) (*Tree, error) {
	names := t.Packages[pkg].TestFiles()
	for _, p := range t.Deps(pkg) {
		if p.IsOwn() {
			names = append(names, p.SourceFiles()...)
		}
	}
	texts := make(map[string][]byte)
	for _, name := range names {
		text, err := t.ReadFile(name)
		if err != nil {
			return nil, err
		}
		if bytes.Contains(text, []byte("runtime.Caller(")) {
			texts[name] = fmt.Appendf(nil, "//line %s:1:1\n%s", v.Path(name), bytes.TrimPrefix(text, []byte("\ufeff")))
		}
	}
	if len(texts) == 0 {
		return t, nil
	}
	return t.Edited(texts)
}

// Path returns what stands for an absolute name. A name outside the repository stands for itself.
func (v *View) Path(name string) string {
	if rest, inside := Relative(v.Top, name); inside {
		return filepath.Join(v.Root, rest)
	}
	return name
}

func (v *View) open(dir string) {
	for ; v.Path(dir) != dir && dir != v.Top; dir = filepath.Dir(dir) {
		v.opened[dir] = true
	}
}

// mirror adds the unchanged entries of a directory. One that has only new files does not appear.
func (v *View) mirror(dir string, isTestData bool) (err error) {
	entries, _ := os.ReadDir(dir) // only this side may have it
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		hasTestData := isTestData || entry.Name() == "testdata"
		switch {
		case v.changed[name]:
		case v.opened[name] || entry.IsDir() && hasTestData:
			err = errors.Join(err, v.mirror(name, hasTestData))
		case entry.Type().IsRegular() && isTestData:
			err = errors.Join(err, v.copy(name, name))
		case entry.Type() == fs.ModeSymlink: // it may lead to a changed file
			target, linkErr := os.Readlink(name)
			if !filepath.IsAbs(target) {
				target = filepath.Join(dir, target)
			}
			err = errors.Join(err, linkErr, v.link(v.Path(target), name))
		default:
			err = errors.Join(err, v.link(name, name))
		}
	}
	return err
}

// link makes what stands for name a symbolic link.
func (v *View) link(target, name string) error {
	if err := os.MkdirAll(filepath.Dir(v.Path(name)), 0o700); err != nil {
		return err
	}
	return os.Symlink(target, v.Path(name))
}

// copy makes what stands for name a copy of a file. It never writes through a link into the working tree.
func (v *View) copy(file, name string) error {
	from, err := os.Open(file)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(v.Path(name)), 0o700); err != nil {
		return err
	}
	to, err := os.OpenFile(v.Path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}
