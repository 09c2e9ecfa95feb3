package commits

import (
	"context"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// Undo returns an overlay that turns the working tree into a commit: for the absolute name of each file
// that may differ, a file below the empty directory scratch with the commit's text, or "" if the commit lacks it.
//
// Only those files come from git. So ignored files stay, a sparse checkout stays sparse, and no unchanged
// file is downloaded from a partial clone's remote or an LFS server.
func (w *WorkingTree) Undo(ctx context.Context, commit, scratch string) (map[string]string, error) {
	paths, err := w.pathsSince(ctx, commit)
	if err != nil {
		return nil, err
	}
	overlay := make(map[string]string)
	wanted := make(map[string]bool)
	for i, name := range paths {
		inner, err := w.undoSubmodule(ctx, commit, name, filepath.Join(scratch, fmt.Sprint("submodule", i)))
		if err != nil {
			return nil, err
		}
		maps.Copy(overlay, inner)
		if inner == nil {
			wanted[name] = true
			for file := range filesBelow(filepath.Join(w.Top, name)) {
				overlay[file] = ""
			}
		}
	}
	if len(wanted) == 0 {
		return overlay, nil
	}
	repository, err := command.Text(ctx, w.Top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return nil, err
	}
	tree := filepath.Join(scratch, "files")
	if err := checkout(ctx, repository, w.Top, commit, tree, func(name string) bool { return wanted[name] }); err != nil {
		return nil, err
	}
	w.addFiles(overlay, tree)
	return overlay, nil
}

// pathsSince returns the files and submodules that may differ from a commit.
func (w *WorkingTree) pathsSince(ctx context.Context, commit string) ([]string, error) {
	committed, err := w.list(ctx, "diff-tree", "-z", "-r", "--name-only", "--no-renames", "--ignore-submodules=none", commit, "HEAD")
	if err != nil {
		return nil, err
	}
	omitted, err := w.omitted(ctx, commit)
	if err != nil {
		return nil, err
	}
	isOmitted := func(name string) bool { return omitted[name] }
	paths := slices.Concat(w.edited, w.untracked, slices.DeleteFunc(committed, isOmitted))
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// undoSubmodule is Undo for a submodule that both the working tree and the commit have, which thus keeps
// the files that it ignores. For any other path it returns nil.
func (w *WorkingTree) undoSubmodule(ctx context.Context, commit, name, scratch string) (map[string]string, error) {
	dir := filepath.Join(w.Top, name)
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() || !exists(filepath.Join(dir, ".git")) {
		return nil, nil
	}
	entries, err := w.list(ctx, "ls-tree", "-z", commit, "--", name)
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	entry, isSubmodule := strings.CutPrefix(entries[0], "160000 commit ")
	if !isSubmodule {
		return nil, nil
	}
	pinned, _, _ := strings.Cut(entry, "\t")
	submodule, err := Open(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("submodule %s: %w", name, err)
	}
	overlay, err := submodule.Undo(ctx, pinned, scratch)
	if err != nil {
		return nil, submoduleError(err, w.Top, name, pinned)
	}
	return overlay, nil
}

// addFiles adds the files of a partial checkout to an overlay.
func (w *WorkingTree) addFiles(overlay map[string]string, tree string) {
	links := make(map[string]string) // their targets in the working tree
	for file := range filesBelow(tree) {
		name := w.Top + strings.TrimPrefix(file, tree)
		target, err := os.Readlink(file)
		switch {
		case err != nil:
			overlay[name] = file
		case filepath.IsAbs(target):
			links[name] = filepath.Clean(target)
		default:
			links[name] = filepath.Join(filepath.Dir(name), target)
		}
	}
	// An overlay has no links, so a link gets the files of its target.
	for _, name := range slices.Sorted(maps.Keys(links)) {
		target := links[name]
		files := make(map[string]string)
		for file := range filesBelow(target) {
			files[file] = file
		}
		for file, replacement := range overlay {
			if strings.HasPrefix(file+string(filepath.Separator), target+string(filepath.Separator)) {
				files[file] = replacement
			}
		}
		for file, replacement := range files {
			overlay[name+strings.TrimPrefix(file, target)] = replacement
		}
	}
}

// filesBelow yields a file, or the files and links below a directory, without those of git.
func filesBelow(root string) iter.Seq[string] {
	return func(yield func(string) bool) {
		_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil: // it does not exist, or the go command cannot read it either
			case entry.Name() == ".git" && entry.IsDir():
				return filepath.SkipDir
			case entry.Name() != ".git" && !entry.IsDir() && !yield(name):
				return filepath.SkipAll
			}
			return nil
		})
	}
}
