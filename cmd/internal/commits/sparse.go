package commits

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/process/command"
)

// omittedBySparseCheckout reports, for each file of the working tree or of commit, whether a sparse checkout omits it.
func (w *WorkingTree) omittedBySparseCheckout(ctx context.Context, commit string) (map[string]bool, error) {
	commitEntries, err := w.sparseIndexOf(ctx, commit)
	if err != nil {
		return nil, err
	}
	indexEntries, err := w.gitList(ctx, "ls-files", "-z", "-t")
	if err != nil {
		return nil, err
	}
	omitted := make(map[string]bool)
	// The entries of the real index come last, so they override what the sparse patterns say about the commit's files.
	for _, entry := range slices.Concat(commitEntries, indexEntries) {
		tag, name, _ := strings.Cut(entry, " ")
		omitted[name] = tag == "S" && !exists(filepath.Join(w.Top, name))
	}
	return omitted, nil
}

// sparseIndexOf returns what git ls-files -t would list if the sparse checkout were at commit, or nil if the
// checkout is not sparse. The real index is not enough: it has no entry for a file that was deleted after commit.
func (w *WorkingTree) sparseIndexOf(ctx context.Context, commit string) ([]string, error) {
	isSparse, err := command.Text(ctx, w.Top, nil, "git", "config", "--type=bool", "--default=false", "core.sparseCheckout")
	if err != nil || isSparse != "true" {
		return nil, err
	}
	gitDir, err := command.Text(ctx, w.Top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return nil, err
	}
	tree, err := os.MkdirTemp("", "msgpath-sparse-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tree)
	git, remove, err := gitWithTempIndex(ctx, gitDir, tree)
	if err != nil {
		return nil, err
	}
	defer remove()
	if _, err := git("read-tree", commit); err != nil {
		return nil, err
	}
	// Merging the commit with itself makes git apply the sparse patterns to the index. It writes and downloads no file.
	if _, err := git("-c", "core.sparseCheckout=true", "-c", "index.sparse=false", "read-tree", "-m", "-u", commit); err != nil {
		return nil, err
	}
	entries, err := git("ls-files", "-z", "-t")
	return splitAtNUL(entries), err
}
