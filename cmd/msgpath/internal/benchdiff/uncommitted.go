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

// Uncommitted is what a comparison of two commits leaves out of the working tree.
type Uncommitted struct {
	Exists bool

	// Inputs are the changed files that msgpath is built from, if both commits are HEAD. Such a
	// comparison would seem to pass an edit that neither side has.
	Inputs []string
}

// FindUncommitted examines the repository in the working directory, and builds nothing.
func FindUncommitted(ctx context.Context, refs [2]string) (u Uncommitted, err error) {
	hashes, err := resolve(ctx, refs)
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

// changedInputs asks the go command about the working tree and about HEAD, which alone has the deleted files.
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

// inputsOf returns the files of a checkout that the measured program is built from, as git names them.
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
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); {
		var p gotree.Package
		if err := listed.Decode(&p); err != nil {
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
