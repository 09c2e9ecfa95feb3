package benchdiff

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/commits"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/internal/process/command"
)

// Uncommitted describes the changes in the working tree, which a comparison of two commits does not measure.
type Uncommitted struct {
	Exists bool // the working tree differs from HEAD, ignoring untracked files that are neither code nor test data

	// Inputs are the uncommitted files that msgpath is built from. Inputs is set only if HEAD is compared with HEAD.
	// That comparison would seem to show that the edits cost nothing, although neither build contains them.
	Inputs []string
}

// FindUncommitted looks for uncommitted changes in the repository in the working directory. It builds nothing.
func FindUncommitted(ctx context.Context, refs [2]string) (u Uncommitted, err error) {
	hashes, err := resolveCommits(ctx, refs)
	if err != nil {
		return u, err
	}
	dir, err := gotree.RealPath(".")
	if err != nil {
		return u, err
	}
	tree, err := commits.Open(ctx, dir)
	if err != nil {
		return u, err
	}
	u.Exists = !tree.Is(tree.Head)
	bothAreHead := hashes[0] == tree.Head && hashes[1] == tree.Head
	if bothAreHead && len(tree.Uncommitted()) > 0 {
		u.Inputs, err = changedInputs(ctx, tree, dir)
	}
	return u, err
}

// changedInputs returns the uncommitted files that the measured program is built from. It lists the build inputs of
// both the working tree and a checkout of HEAD, because a file that was deleted appears only in the latter.
func changedInputs(ctx context.Context, tree *commits.WorkingTree, dir string) ([]string, error) {
	headCheckout, err := os.MkdirTemp("", "msgpath-bench-diff-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(headCheckout)
	if err := commits.Checkout(ctx, tree.Top, tree.Head, headCheckout); err != nil {
		return nil, err
	}
	moduleDir, _ := gotree.Relative(tree.Top, dir)
	var inputs []string
	for _, root := range []string{tree.Top, headCheckout} {
		names, err := buildInputs(ctx, root, moduleDir)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, names...)
	}
	return slices.DeleteFunc(tree.Uncommitted(), func(name string) bool { return !slices.Contains(inputs, name) }), nil
}

// buildInputs returns the files that the measured program is built from in the checkout at root. The names are
// relative to root and have slashes, as in git's output. moduleDir is relative to root too.
func buildInputs(ctx context.Context, root, moduleDir string) (names []string, err error) {
	if root, err = gotree.RealPath(root); err != nil {
		return nil, err
	}
	dir := filepath.Join(root, moduleDir)
	out, err := command.Output(ctx, dir, []string{"PWD=" + dir}, "go", "list", "-e", "-deps", "-json", "-buildvcs=false", countingTags, mainPackage)
	if err != nil {
		return nil, err
	}
	files := []string{filepath.Join(dir, "go.work")}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p gotree.Package
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		files = append(files, p.Inputs()...)
		if p.Module.IsLocal() {
			files = append(files, p.Module.GoMod)
		}
	}
	for _, file := range files {
		if name, isInside := gotree.Relative(root, file); isInside {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return names, nil
}
