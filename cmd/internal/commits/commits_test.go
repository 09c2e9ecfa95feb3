//go:build !msgpathcounters

// The tag msgpathcounters does not affect these tests, so they run only in the build without it.

package commits

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/internal/process/command"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestMain(m *testing.M) {
	testutil.IsolateGit()
	goleak.VerifyTestMain(m)
}

const program = `package main

import "os"

func main() { os.Stdout.WriteString("VERSION") }
`

// newRepository makes one commit for each version, tagged with that version. It returns the directory of the Go module,
// one level below the top of the repository.
func newRepository(t *testing.T, versions ...string) string {
	t.Helper()
	top := t.TempDir()
	dir := filepath.Join(top, "module")
	git(t, top, "init", "--quiet")
	for _, v := range versions {
		write(t, filepath.Join(dir, "go.mod"), "module example.org/m\n\ngo 1.26\n")
		write(t, filepath.Join(dir, "cmd", "m", "main.go"), strings.ReplaceAll(program, "VERSION", v))
		git(t, top, "add", "-A")
		git(t, top, "commit", "--quiet", "-m", v)
		git(t, top, "tag", v)
	}
	return dir
}

func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	testutil.NeedGit(t)
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func newBuild(t *testing.T, dir, commit string) Build {
	tmp := t.TempDir()
	return Build{Dir: dir, Commit: commit, Package: "./cmd/m", Tree: filepath.Join(tmp, "tree"), Program: filepath.Join(tmp, "m")}
}

// Commits are built in one tree, one after another, and the repository does not change.
func TestBuild(t *testing.T) {
	dir := newRepository(t, "one", "two")
	write(t, filepath.Join(dir, "cmd", "m", "broken.go"), "package main\n\nvar _ = undeclared\n")
	git(t, dir, "add", "-A")
	git(t, dir, "commit", "--quiet", "-m", "broken")
	write(t, filepath.Join(dir, "cmd", "m", "main.go"), "uncommitted")
	state := func() string {
		return git(t, dir, "status", "--porcelain", "--ignored") + git(t, dir, "worktree", "list") + git(t, dir, "rev-parse", "HEAD")
	}
	before := state()
	b := newBuild(t, dir, "HEAD")
	if err := b.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "undeclared") {
		t.Errorf("got %v, want the compiler's error", err)
	}
	for _, b.Commit = range []string{"one", "two"} {
		if err := b.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, err := command.Text(t.Context(), "", nil, b.Program); got != b.Commit {
			t.Errorf("the build of %s prints %q, %v", b.Commit, got, err)
		}
	}
	if after := state(); after != before {
		t.Errorf("the repository was\n%s\nand is\n%s", before, after)
	}
}

func TestResolve(t *testing.T) {
	dir := newRepository(t, "one", "two")
	if hash, err := Resolve(t.Context(), dir, "one"); hash != git(t, dir, "rev-parse", "HEAD~") {
		t.Errorf("got %q, %v", hash, err)
	}
	for _, ref := range []string{"none", "--help"} {
		if _, err := Resolve(t.Context(), dir, ref); err == nil || !strings.Contains(err.Error(), "is not a commit") {
			t.Errorf("%s: got %v", ref, err)
		}
	}
}

func wantNoLinkedWorktrees(t *testing.T, dir string) {
	t.Helper()
	if list := git(t, dir, "worktree", "list"); strings.Contains(list, "\n") {
		t.Errorf("worktrees are left:\n%s", list)
	}
}

// A breakpoint is a shell script that writes to the pipe "reached", and then waits for a line from the pipe "resume".
type breakpoint struct {
	script          string
	reached, resume *os.File // named pipes
}

func newBreakpoint(t *testing.T, nextCommand string) breakpoint {
	t.Helper()
	dir := t.TempDir()
	pipe := func(name string) *os.File {
		name = filepath.Join(dir, name)
		if err := syscall.Mkfifo(name, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(name, os.O_RDWR, 0) // opening only one end would block
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	b := breakpoint{reached: pipe("reached"), resume: pipe("on")}
	b.script = fmt.Sprintf("#!/bin/sh\necho > %s\nread line < %s\n%s\n", b.reached.Name(), b.resume.Name(), nextCommand)
	return b
}

// whenReached calls do when the script first runs, and then lets that run and later ones continue. The channel receives
// the errors of the pipes, or nil.
func (b breakpoint) whenReached(do func()) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := b.reached.Read(make([]byte, 1))
		do()
		_, writeErr := b.resume.WriteString(strings.Repeat("\n", 1000))
		done <- errors.Join(err, writeErr)
	}()
	return done
}

func TestInterruptedBuildLeavesNoWorktree(t *testing.T) {
	for _, tt := range []struct {
		name  string
		pause func(t *testing.T, o *Build, cancel func()) (resumed <-chan error)
	}{
		{"while git checks out", func(t *testing.T, o *Build, cancel func()) <-chan error {
			b := newBreakpoint(t, "cat")
			script := filepath.Join(t.TempDir(), "filter")
			write(t, script, b.script)
			git(t, o.Dir, "config", "filter.wait.smudge", "sh "+script)
			write(t, filepath.Join(git(t, o.Dir, "rev-parse", "--absolute-git-dir"), "info", "attributes"), "*.go filter=wait\n")
			return b.whenReached(cancel)
		}},
		{"while go builds", func(t *testing.T, o *Build, cancel func()) <-chan error {
			b := newBreakpoint(t, `exec "$@"`)
			script := filepath.Join(t.TempDir(), "tool")
			write(t, script, b.script)
			o.Flags = []string{"-toolexec=sh " + script}
			return b.whenReached(cancel)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := newRepository(t, "good")
			o := newBuild(t, dir, "good")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			resumed := tt.pause(t, &o, cancel)
			if err := o.Run(ctx); !errors.Is(err, context.Canceled) {
				t.Fatalf("error %v, want %v", err, context.Canceled)
			}
			if err := <-resumed; err != nil {
				t.Error(err)
			}
			wantNoLinkedWorktrees(t, dir)
		})
	}
}
