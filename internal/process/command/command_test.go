//go:build unix

package command

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestText(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("INHERITED", "a")
	got, err := Text(t.Context(), dir, []string{"ADDED=b"}, "sh", "-c", `echo " $INHERITED $ADDED $PWD"; echo noise >&2`)
	if want := "a b " + dir; got != want || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestOutputOfFailingCommand(t *testing.T) {
	const script = "echo partial; echo cause >&2; exit 3"
	out, err := Output(t.Context(), "", nil, "/bin/sh", "-c", script)
	if _, ran := errors.AsType[*exec.ExitError](err); !ran || string(out) != "partial\n" || err.Error() != "sh -c "+script+": exit status 3\ncause" {
		t.Errorf("got %q, %v", out, err)
	}
	if _, err := Output(t.Context(), "", nil, "no-such-program"); !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("a missing program: %v", err)
	}
}

func TestProgramCleansUpWhenCancelled(t *testing.T) {
	testutil.InterruptibleChildren()
	fifo := filepath.Join(t.TempDir(), "started")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = os.ReadFile(fifo) // returns when the script has set its trap
	}()
	out, err := Output(ctx, "", nil, "sh", "-c", `trap 'echo cleaned; exit' INT; : >"$0"; while :; do :; done`, fifo)
	if string(out) != "cleaned\n" || !errors.Is(err, context.Canceled) {
		t.Errorf("got %q, %v", out, err)
	}
}
