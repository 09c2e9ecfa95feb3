package commits

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/process/command"
)

// isolatingConfig overrides the user's git settings that would make a checkout omit files, run hooks, or write into
// the repository despite a temporary index. It also leaves an LFS file that cannot be downloaded as a pointer file,
// as a clone without LFS does.
var isolatingConfig = []string{
	"-c", "core.sparseCheckout=false", "-c", "core.splitIndex=false", "-c", "core.fsmonitor=false",
	"-c", "submodule.recurse=false", "-c", "core.hooksPath=" + os.DevNull, "-c", "lfs.skipDownloadErrors=true",
}

// maxPathsPerCommand keeps a command line within the length limits of all systems.
const maxPathsPerCommand = 100

// Checkout writes the files of a commit, and of its submodules, into the directory tree, an absolute path.
// top is the root of the repository's working tree. A submodule that was never cloned stays empty.
func Checkout(ctx context.Context, top, commit, tree string) error {
	gitDir, err := command.Text(ctx, top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return err
	}
	return checkout(ctx, gitDir, top, commit, tree, everyPath)
}

func everyPath(string) bool { return true }

// gitWithTempIndex returns a function that runs git with the directory tree as its working tree and with a temporary
// index, and a function that removes that index.
func gitWithTempIndex(
	ctx context.Context, gitDir, tree string,
) (git func(args ...string) ([]byte, error), remove func(), err error) {
	scratch, err := os.MkdirTemp("", "msgpath-index-")
	if err != nil {
		return nil, nil, err
	}
	env := []string{"GIT_DIR=" + gitDir, "GIT_WORK_TREE=" + tree, "GIT_INDEX_FILE=" + filepath.Join(scratch, "index")}
	git = func(args ...string) ([]byte, error) {
		return command.Output(ctx, tree, env, slices.Concat([]string{"git"}, isolatingConfig, args)...)
	}
	return git, func() { _ = os.RemoveAll(scratch) }, nil
}

// checkout is like [Checkout], but writes only the paths for which wanted returns true.
func checkout(ctx context.Context, gitDir, top, commit, tree string, wanted func(path string) bool) error {
	if err := os.MkdirAll(tree, 0o755); err != nil {
		return err
	}
	git, remove, err := gitWithTempIndex(ctx, gitDir, tree)
	if err != nil {
		return err
	}
	defer remove()
	if _, err := git("read-tree", commit); err != nil {
		return err
	}
	entries, err := git("ls-files", "--stage", "-z")
	if err != nil {
		return err
	}
	var paths []string
	pinned := make(map[string]string) // commits of submodules, by path
	for entry := range strings.SplitSeq(string(entries), "\x00") {
		object, path, found := strings.Cut(entry, " 0\t")
		if !found || !wanted(path) {
			continue
		}
		paths = append(paths, path)
		if commit, isSubmodule := strings.CutPrefix(object, "160000 "); isSubmodule {
			pinned[path] = commit
		}
	}
	for chunk := range slices.Chunk(paths, maxPathsPerCommand) {
		if _, err := git(append([]string{"checkout-index", "--force", "--"}, chunk...)...); err != nil {
			return err
		}
	}
	for path, commit := range pinned {
		if err := checkoutSubmodule(ctx, gitDir, top, path, commit, tree); err != nil {
			return submoduleError(err, top, path, commit)
		}
	}
	return ctx.Err()
}

func submoduleError(err error, top, path, commit string) error {
	return fmt.Errorf("submodule %s: %w\nIf it lacks that commit, run: git -C %s fetch origin %s", path, err, filepath.Join(top, path), commit)
}

func checkoutSubmodule(ctx context.Context, gitDir, top, path, commit, tree string) error {
	dir := filepath.Join(top, path)
	// If the submodule was removed from the working tree, its repository is still under .git/modules.
	for _, candidate := range []string{filepath.Join(dir, ".git"), filepath.Join(gitDir, "modules", path)} {
		if submoduleGitDir, err := command.Text(ctx, tree, nil,
			"git", "rev-parse", "--resolve-git-dir", candidate); err == nil {
			return checkout(ctx, submoduleGitDir, dir, commit, filepath.Join(tree, path), everyPath)
		}
	}
	return nil
}
