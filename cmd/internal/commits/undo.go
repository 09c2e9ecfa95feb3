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

	"github.com/msgpath/msgpath/internal/process/command"
)

// Undo returns an overlay, as for go build -overlay, that makes the working tree look like commit. Its keys are the
// absolute names of the files that may differ. Each value is the name of a file with the commit's content, or "" if the
// commit lacks the file. Undo writes those files below scratch, which must be an empty directory.
//
// Undo checks out only the files that may differ. So the overlay leaves ignored files in place, a sparse checkout stays
// sparse, and no unchanged file is downloaded from a partial clone's remote or an LFS server.
func (w *WorkingTree) Undo(ctx context.Context, commit, scratch string) (map[string]string, error) {
	paths, err := w.pathsChangedSince(ctx, commit)
	if err != nil {
		return nil, err
	}
	overlay := make(map[string]string)
	wanted := make(map[string]bool)
	for i, name := range paths {
		submoduleOverlay, err := w.undoSubmodule(ctx, commit, name, filepath.Join(scratch, fmt.Sprint("submodule", i)))
		if err != nil {
			return nil, err
		}
		maps.Copy(overlay, submoduleOverlay)
		if submoduleOverlay == nil {
			wanted[name] = true
			for file := range filesBelow(filepath.Join(w.Top, name)) {
				overlay[file] = ""
			}
		}
	}
	if len(wanted) == 0 {
		return overlay, nil
	}
	gitDir, err := command.Text(ctx, w.Top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return nil, err
	}
	tree := filepath.Join(scratch, "files")
	if err := checkout(ctx, gitDir, w.Top, commit, tree, func(name string) bool { return wanted[name] }); err != nil {
		return nil, err
	}
	w.addFiles(overlay, tree)
	return overlay, nil
}

// pathsChangedSince returns the files and submodules of the working tree that may differ from commit.
func (w *WorkingTree) pathsChangedSince(ctx context.Context, commit string) ([]string, error) {
	committed, err := w.gitList(ctx, "diff-tree", "-z", "-r", "--name-only", "--no-renames",
		"--ignore-submodules=none", commit, "HEAD")
	if err != nil {
		return nil, err
	}
	omitted, err := w.omittedBySparseCheckout(ctx, commit)
	if err != nil {
		return nil, err
	}
	isOmitted := func(name string) bool { return omitted[name] }
	paths := slices.Concat(w.edited, w.untracked, slices.DeleteFunc(committed, isOmitted))
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// undoSubmodule calls Undo inside the submodule at the path name, so that the files that the submodule ignores stay
// in place. It returns nil unless name is a submodule both in the working tree and in commit.
func (w *WorkingTree) undoSubmodule(ctx context.Context, commit, name, scratch string) (map[string]string, error) {
	dir := filepath.Join(w.Top, name)
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() || !exists(filepath.Join(dir, ".git")) {
		return nil, nil
	}
	entries, err := w.gitList(ctx, "ls-tree", "-z", commit, "--", name)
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

// addFiles adds the files below the directory tree to overlay, each as the replacement of the file with the same
// relative path in the working tree.
func (w *WorkingTree) addFiles(overlay map[string]string, tree string) {
	links := make(map[string]string) // targets of symbolic links, as paths in the working tree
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
	// An overlay cannot contain symbolic links, so each link is replaced with the files of its target.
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

// filesBelow yields root if it is a file, or else the files and links below it. It skips .git.
func filesBelow(root string) iter.Seq[string] {
	return func(yield func(string) bool) {
		_ = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil: // skip a path that does not exist, or that the go command could not read either
			case entry.Name() == ".git" && entry.IsDir():
				return filepath.SkipDir
			case entry.Name() != ".git" && !entry.IsDir() && !yield(name):
				return filepath.SkipAll
			}
			return nil
		})
	}
}
