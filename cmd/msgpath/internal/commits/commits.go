package commits

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Resolve returns the full hash of a commit, branch or tag of the repository at dir.
func Resolve(ctx context.Context, dir, ref string) (string, error) {
	hash, err := Command(ctx, dir, nil, "git", "rev-parse", "--verify", "--quiet", "--end-of-options", ref+"^{commit}")
	if _, ran := errors.AsType[*exec.ExitError](err); ran {
		return "", fmt.Errorf("%q is not a commit of this repository", ref)
	}
	return hash, err
}

// Dirty reports whether tracked files of the repository at dir have uncommitted changes.
func Dirty(ctx context.Context, dir string) bool {
	changes, err := Command(ctx, dir, nil, "git", "--no-optional-locks", "status", "--porcelain", "--untracked-files=no")
	return err == nil && changes != ""
}

// A Build compiles one main package of a commit.
type Build struct {
	Dir     string // the module's directory in the repository; "" is the working directory
	Commit  string
	Package string   // for example ./cmd/msgpath
	Flags   []string // of go build
	Tree    string   // absolute scratch directory, which is replaced; Tree.index is written too
	Program string   // absolute path of the result
}

// Run checks the commit out, with an index of its own, and compiles it.
func (b Build) Run(ctx context.Context) error {
	where, err := Command(ctx, b.Dir, nil, "git", "rev-parse", "--show-toplevel", "--show-prefix")
	if err != nil {
		return err
	}
	if err := os.RemoveAll(b.Tree); err != nil {
		return err
	}
	top, module, _ := strings.Cut(where, "\n")
	index := []string{"GIT_INDEX_FILE=" + b.Tree + ".index"}
	if _, err := Command(ctx, top, index, "git", "read-tree", b.Commit); err != nil {
		return err
	}
	if _, err := Command(ctx, top, index, "git", "checkout-index", "--all", "--prefix="+b.Tree+"/"); err != nil {
		return err
	}
	_, err = Command(ctx, filepath.Join(b.Tree, module), nil, slices.Concat([]string{"go", "build", "-buildvcs=false", "-o", b.Program}, b.Flags, []string{b.Package})...)
	return err
}

// Command runs a program to its end, with env added to the environment, and returns what it
// printed. The program is interrupted when ctx ends, and killed if it has not ended 10 s later.
func Command(ctx context.Context, dir string, env []string, command ...string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	switch err := cmd.Run(); {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", fmt.Errorf("%s %s: %w\n%s", filepath.Base(command[0]), strings.Join(command[1:], " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(stdout.String()), nil
}
