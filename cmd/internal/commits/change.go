package commits

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// A Change is the difference between a working tree and a commit. Its paths are relative to the root
// of the working tree, with slashes.
type Change struct {
	Paths   []string // files and submodules that may differ, with untracked files that git does not ignore
	Ignored []string // files and directories that git ignores

	top, commit string
}

// Since returns the change of the working tree with the root top since a commit. It writes nothing
// into the repository.
func Since(ctx context.Context, top, commit string) (*Change, error) {
	c := &Change{top: top, commit: commit}
	status, err := c.list(ctx, "status", "-z", "--porcelain", "--no-renames", "--untracked-files=all", "--ignored=matching", "--ignore-submodules=none")
	if err != nil {
		return nil, err
	}
	for _, entry := range status {
		name := strings.TrimSuffix(entry[len("XY "):], "/")
		if strings.HasPrefix(entry, "!!") {
			c.Ignored = append(c.Ignored, name)
		} else {
			c.Paths = append(c.Paths, name)
		}
	}
	committed, err := c.list(ctx, "diff-tree", "-z", "-r", "--name-only", "--no-renames", "--ignore-submodules=none", commit, "HEAD")
	if err != nil {
		return nil, err
	}
	isOmitted, err := c.sparseness(ctx)
	if err != nil {
		return nil, err
	}
	c.Paths = append(c.Paths, slices.DeleteFunc(committed, isOmitted)...)
	slices.Sort(c.Paths)
	c.Paths = slices.Compact(c.Paths)
	return c, nil
}

// list runs a git command whose output is separated by NUL.
func (c *Change) list(ctx context.Context, args ...string) ([]string, error) {
	out, err := command.Output(ctx, c.top, nil, append([]string{"git", "--no-optional-locks"}, args...)...)
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), err
}

// sparseness returns a function that reports whether a sparse checkout leaves out a path.
//
// The index says so for the files of HEAD. A file that HEAD has deleted is left out if its directory is
// gone, and the nearest directory that exists has omitted files below it.
func (c *Change) sparseness(ctx context.Context) (func(name string) bool, error) {
	entries, err := c.list(ctx, "ls-files", "-z", "-t")
	if err != nil {
		return nil, err
	}
	exists := func(name string) bool {
		_, err := os.Lstat(filepath.Join(c.top, name))
		return err == nil
	}
	omitted := make(map[string]bool) // files, and all directories above them
	for _, entry := range entries {
		name, skipsWorktree := strings.CutPrefix(entry, "S ")
		if !skipsWorktree || exists(name) {
			continue
		}
		for ; !omitted[name]; name = path.Dir(name) {
			omitted[name] = true
		}
	}
	return func(name string) bool {
		dir := path.Dir(name)
		if exists(dir) {
			return omitted[name]
		}
		for !exists(dir) {
			dir = path.Dir(dir)
		}
		return omitted[dir]
	}, nil
}

// Undo writes the working tree without the change into the absolute, empty directory tree.
//
// It copies the working tree, and takes only the paths that differ from git. So the copy has the files that
// git ignores, lacks those that a sparse checkout lacks, and needs no download from a partial clone's
// remote or an LFS server for files that have not changed.
func (c *Change) Undo(ctx context.Context, tree string) error {
	if err := c.copyTree(ctx, tree, c.Paths); err != nil {
		return err
	}
	repository, err := command.Text(ctx, c.top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return err
	}
	differs := setOf(c.Paths)
	return checkout(ctx, repository, c.top, c.commit, tree, func(name string) bool { return differs[name] })
}

// Copy writes the working tree with the change into the absolute, empty directory tree.
func (c *Change) Copy(ctx context.Context, tree string) error { return c.copyTree(ctx, tree, nil) }
