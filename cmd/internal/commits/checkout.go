package commits

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// undisturbed turns off the configuration with which git would leave files out, run the user's
// hooks, or write into the repository although it has another index.
var undisturbed = []string{
	"-c", "core.sparseCheckout=false", "-c", "core.splitIndex=false", "-c", "core.fsmonitor=false",
	"-c", "submodule.recurse=false", "-c", "core.hooksPath=" + os.DevNull,
}

// Checkout writes the files of a commit, and of its submodules, into the absolute directory tree.
// top is the root of the repository's working tree. A submodule that was never cloned stays empty.
func Checkout(ctx context.Context, top, commit, tree string) error {
	repository, err := command.Text(ctx, top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return err
	}
	return checkout(ctx, repository, top, commit, tree)
}

func checkout(ctx context.Context, repository, top, commit, tree string) error {
	scratch, err := os.MkdirTemp("", "msgpath-index-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if err := os.MkdirAll(tree, 0o755); err != nil {
		return err
	}
	env := []string{"GIT_DIR=" + repository, "GIT_WORK_TREE=" + tree, "GIT_INDEX_FILE=" + filepath.Join(scratch, "index")}
	var entries string // printed by the last command
	for _, args := range [][]string{{"read-tree", commit}, {"checkout-index", "--all"}, {"ls-files", "--stage", "-z"}} {
		if entries, err = command.Text(ctx, tree, env, slices.Concat([]string{"git"}, undisturbed, args)...); err != nil {
			return err
		}
	}
	for entry := range strings.SplitSeq(entries, "\x00") {
		link, isSubmodule := strings.CutPrefix(entry, "160000 ")
		if !isSubmodule {
			continue
		}
		pinned, path, _ := strings.Cut(link, " 0\t")
		dir := filepath.Join(top, path)
		// The repository of a submodule that the change has removed is still among the modules.
		for _, candidate := range []string{filepath.Join(dir, ".git"), filepath.Join(repository, "modules", path)} {
			inner, err := command.Text(ctx, tree, nil, "git", "rev-parse", "--resolve-git-dir", candidate)
			if err != nil {
				continue
			}
			if err := checkout(ctx, inner, dir, pinned, filepath.Join(tree, path)); err != nil {
				return fmt.Errorf("submodule %s: %w\nIf it lacks that commit, run: git -C %s fetch origin %s", path, err, dir, pinned)
			}
			break
		}
	}
	return ctx.Err()
}
