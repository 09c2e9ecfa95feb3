package benchdiff

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/commits"
	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/gotree"
)

// Uncommitted describes the changes in the working tree, which a comparison of two commits does not measure.
type Uncommitted struct {
	Exists bool // the working tree differs from HEAD

	// Inputs are the changed files that msgpath is built from. They are set only if both commits are HEAD: such a
	// comparison would seem to approve an edit that neither build contains.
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
	isHeadTwice := hashes[0] == tree.Head && hashes[1] == tree.Head
	if isHeadTwice && len(tree.Uncommitted()) > 0 {
		u.Inputs, err = changedInputs(ctx, tree, dir)
	}
	return u, err
}

// changedInputs returns the uncommitted files that the measured program is built from. It lists the inputs of the
// working tree and also of a checkout of HEAD, because only HEAD still has the deleted files.
func changedInputs(ctx context.Context, tree *commits.WorkingTree, dir string) ([]string, error) {
	scratch, err := os.MkdirTemp("", "msgpath-bench-diff-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	if err := commits.Checkout(ctx, tree.Top, tree.Head, scratch); err != nil {
		return nil, err
	}
	module, _ := gotree.Relative(tree.Top, dir)
	var inputs []string
	for _, top := range []string{tree.Top, scratch} {
		names, err := inputsOf(ctx, top, module)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, names...)
	}
	return slices.DeleteFunc(tree.Uncommitted(), func(name string) bool { return !slices.Contains(inputs, name) }), nil
}

// inputsOf returns the files that the measured program is built from, relative to the checkout's root top and with
// slashes, as git names them. module is the module's directory, relative to top.
func inputsOf(ctx context.Context, top, module string) (names []string, err error) {
	if top, err = gotree.RealPath(top); err != nil {
		return nil, err
	}
	dir := filepath.Join(top, module)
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
		if name, isInside := gotree.Relative(top, file); isInside {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return names, nil
}
