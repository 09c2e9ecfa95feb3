package commits

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// omitted reports for the files of the working tree and of a commit whether a sparse checkout leaves them out.
func (w *WorkingTree) omitted(ctx context.Context, commit string) (map[string]bool, error) {
	former, err := w.sparseIndexOf(ctx, commit)
	if err != nil {
		return nil, err
	}
	present, err := w.list(ctx, "ls-files", "-z", "-t")
	if err != nil {
		return nil, err
	}
	omitted := make(map[string]bool)
	for _, entry := range slices.Concat(former, present) { // the real index overrides the patterns
		tag, name, _ := strings.Cut(entry, " ")
		omitted[name] = tag == "S" && !exists(filepath.Join(w.Top, name))
	}
	return omitted, nil
}

// sparseIndexOf returns what git ls-files -t would list if a sparse checkout were at a commit, or nil if the
// checkout is not sparse. The real index says nothing about a file that has been deleted since.
func (w *WorkingTree) sparseIndexOf(ctx context.Context, commit string) ([]string, error) {
	isSparse, err := command.Text(ctx, w.Top, nil, "git", "config", "--type=bool", "--default=false", "core.sparseCheckout")
	if err != nil || isSparse != "true" {
		return nil, err
	}
	repository, err := command.Text(ctx, w.Top, nil, "git", "rev-parse", "--absolute-git-dir")
	if err != nil {
		return nil, err
	}
	tree, err := os.MkdirTemp("", "msgpath-sparse-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tree)
	git, remove, err := withOwnIndex(ctx, repository, tree)
	if err != nil {
		return nil, err
	}
	defer remove()
	if _, err := git("read-tree", commit); err != nil {
		return nil, err
	}
	// Merging the commit with itself applies the patterns, and neither writes nor downloads a file.
	if _, err := git("-c", "core.sparseCheckout=true", "-c", "index.sparse=false", "read-tree", "-m", "-u", commit); err != nil {
		return nil, err
	}
	entries, err := git("ls-files", "-z", "-t")
	return splitAtNUL(entries), err
}
