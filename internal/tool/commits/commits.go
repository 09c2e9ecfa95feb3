package commits

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Options say what to run.
type Options struct {
	Dir     string   // a directory of the repository, where the module is; "" is the working directory
	Before  string   // commit, branch or tag
	After   string   // the same
	Package string   // main package, as ./cmd/msgpath
	Flags   []string // of go build; COMMIT in one is replaced by the full hash of the commit that is built
	Rounds  int      // runs of each commit

	// Args returns the program's arguments for the run that leaves its files in
	// out, an empty directory.
	Args func(out string) []string
	// Expect is a file that each run leaves in its directory.
	Expect string
	// Out is the directory for all runs: before/1, after/1, before/2 and so on. Files
	// of earlier runs are removed.
	Out string
	// Step is called with what is done next; nil: no call.
	Step func(what string)
}

// Steps returns how often Step is called.
func (o Options) Steps() int { return 2 + 2*o.Rounds }

// Validate reports everything wrong with o.
func (o Options) Validate() error {
	var errs []error
	if o.Out == "" {
		errs = append(errs, errors.New("commits: options: no Out"))
	}
	if o.Rounds < 1 {
		errs = append(errs, fmt.Errorf("commits: options: %d rounds, want at least 1", o.Rounds))
	}
	return errors.Join(errs...)
}

// A Side is one of the two commits with the files that its runs left.
type Side struct {
	Name   string   // "before" or "after"
	Ref    string   // as it was asked for
	Commit string   // full hash
	Files  []string // Expect of each round, in order
}

// Run builds both commits and runs them by turns. The error names the commit
// that could not be found, built or run.
func Run(ctx context.Context, o Options) (before, after Side, err error) {
	before, after = Side{Name: "before", Ref: o.Before}, Side{Name: "after", Ref: o.After}
	if err := o.Validate(); err != nil {
		return before, after, err
	}
	tmp, err := os.MkdirTemp("", "commits")
	if err != nil {
		return before, after, fmt.Errorf("commits: make directory: %w", err)
	}
	defer func() {
		if os.RemoveAll(tmp); err != nil && ctx.Err() != nil {
			err = ctx.Err()
		}
	}()
	step := o.Step
	if step == nil {
		step = func(string) {}
	}
	sides := []*Side{&before, &after}
	for _, s := range sides {
		if s.Commit, err = command(ctx, o.Dir, "git", "rev-parse", "--verify", "--quiet", "--end-of-options", s.Ref+"^{commit}"); err != nil {
			return before, after, fmt.Errorf("commits: find %s: %q is not a commit of this repository", s.Name, s.Ref)
		}
	}
	for _, s := range sides {
		step("build " + s.Name + " " + s.Ref)
		if err := o.build(ctx, s, filepath.Join(tmp, s.Name)); err != nil {
			return before, after, fmt.Errorf("commits: build %s %s: %w", s.Name, s.Ref, err)
		}
	}
	for round := 1; round <= o.Rounds; round++ {
		for _, s := range sides {
			step(fmt.Sprintf("run %d of %d, %s %s", round, o.Rounds, s.Name, s.Ref))
			out, err := filepath.Abs(filepath.Join(o.Out, s.Name, strconv.Itoa(round)))
			if err == nil {
				err = errors.Join(os.RemoveAll(out), os.MkdirAll(out, 0o755))
			}
			if err != nil {
				return before, after, fmt.Errorf("commits: make directory: %w", err)
			}
			// A program that fails because of what it found has written that down.
			_, failed := command(ctx, tmp, filepath.Join(tmp, s.Name+".bin"), o.Args(out)...)
			s.Files = append(s.Files, filepath.Join(out, o.Expect))
			if _, err := os.Stat(s.Files[round-1]); err != nil || ctx.Err() != nil {
				return before, after, fmt.Errorf("commits: run %s %s: it left no %s: %w", s.Name, s.Ref, o.Expect, errors.Join(failed, err))
			}
		}
	}
	return before, after, nil
}

// build writes the commit's files to tree, by an index of their own, and compiles the
// program tree.bin.
func (o Options) build(ctx context.Context, s *Side, tree string) error {
	where, err := command(ctx, o.Dir, "git", "rev-parse", "--show-toplevel", "--show-prefix")
	if err != nil {
		return err
	}
	top, module, _ := strings.Cut(where, "\n")
	index := "GIT_INDEX_FILE=" + tree + ".index"
	if _, err := command(ctx, top, "env", index, "git", "read-tree", s.Commit); err != nil {
		return err
	}
	if _, err := command(ctx, top, "env", index, "git", "checkout-index", "--all", "--prefix="+tree+"/"); err != nil {
		return err
	}
	args := []string{"build", "-buildvcs=false", "-o", tree + ".bin"}
	for _, flag := range o.Flags {
		args = append(args, strings.ReplaceAll(flag, "COMMIT", s.Commit))
	}
	_, err = command(ctx, filepath.Join(tree, module), "go", append(args, o.Package)...)
	return err
}

// command runs a program to its end and returns what it printed. The program is
// interrupted when ctx ends, and killed if it has not ended 10 s later.
func command(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", filepath.Base(name), strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(stdout.String()), nil
}
