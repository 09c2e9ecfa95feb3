package commits

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// An ignored file or directory above these limits is linked instead of copied. It is a cache, a
// build's output or a large corpus, and copying it would take longer than the check.
const (
	mostCopiedBytes = 100 << 20
	mostCopiedFiles = 10_000
)

// copyTree copies the working tree of a change into the directory tree, without some paths and
// without git's own files. A directory that loses all its files is left out too.
func (c *Change) copyTree(ctx context.Context, tree string, without []string) error {
	omitted := setOf(without)
	ignored := setOf(c.Ignored)
	return filepath.WalkDir(c.top, func(from string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrPermission) { // the benchmarks cannot read it either
			return nil
		}
		if err != nil || from == c.top {
			return err
		}
		path, _ := filepath.Rel(c.top, from) // it is below
		name := filepath.ToSlash(path)
		to := filepath.Join(tree, path)
		isLinked := ignored[name] && isLarge(from)
		switch {
		case entry.Name() == ".git" || omitted[name] || from == tree:
			return skip(entry)
		case entry.IsDir() && !isLinked && !isEmpty(from):
			return ctx.Err()
		}
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		switch {
		case isLinked && os.Symlink(from, to) == nil:
			return skip(entry)
		case entry.IsDir():
			return os.Mkdir(to, 0o755)
		case entry.Type() == fs.ModeSymlink:
			return c.copyLink(from, to, tree)
		}
		return copyFile(from, to, entry)
	})
}

func isEmpty(dir string) bool {
	entries, _ := os.ReadDir(dir) // the copy of one that cannot be read is empty
	return len(entries) == 0
}

// copyLink copies a symbolic link into the directory tree. If it leads into the working tree, the copy
// leads to the same place in tree. If it leads out, the copy has the same target.
func (c *Change) copyLink(from, to, tree string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	absolute := target
	if !filepath.IsAbs(target) {
		absolute = filepath.Join(filepath.Dir(from), target)
	}
	if rest, err := filepath.Rel(c.top, absolute); err != nil || !filepath.IsLocal(rest) {
		target = absolute
	} else if target, err = filepath.Rel(filepath.Dir(to), filepath.Join(tree, rest)); err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return filepath.SkipDir
	}
	return nil
}

func isLarge(name string) bool {
	var bytes, files int64
	exceeds := func() bool { return bytes > mostCopiedBytes || files > mostCopiedFiles }
	_ = filepath.WalkDir(name, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil { // what cannot be read is not copied
			return nil
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
			files++
		}
		if exceeds() {
			return filepath.SkipAll
		}
		return nil
	})
	return exceeds()
}

// copyFile copies a regular file. It leaves out sockets and pipes, files that the
// user may not read, and those that another program has just removed.
func copyFile(from, to string, entry fs.DirEntry) error {
	if !entry.Type().IsRegular() {
		return nil
	}
	source, err := os.Open(from)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm()|0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}
