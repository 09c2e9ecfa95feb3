package command

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const grace = 10 * time.Second // between the interrupt and the kill

// An Error is the failure of a program.
type Error struct {
	Args   []string // with the program
	Err    error    // an *exec.ExitError if the program has run
	Stderr string
}

func (e *Error) Error() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s: %v\n%s", filepath.Base(e.Args[0]), strings.Join(e.Args[1:], " "), e.Err, e.Stderr))
}

func (e *Error) Unwrap() error { return e.Err }

// Output runs args[0] in dir, with env added to the environment, and returns its standard output,
// also if it fails. The error is that of ctx if ctx has ended, and otherwise an *Error.
func Output(ctx context.Context, dir string, env []string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := Run(ctx, &out, dir, env, args...)
	return out.Bytes(), err
}

// Run is [Output] for a caller that reads the standard output while the program runs.
func Run(ctx context.Context, stdout io.Writer, dir string, env []string, args ...string) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	if runtime.GOOS != "windows" { // which can only kill
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	}
	cmd.WaitDelay = grace
	var stderr strings.Builder
	cmd.Stdout = stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return &Error{Args: args, Err: err, Stderr: strings.TrimSpace(stderr.String())}
	}
	return nil
}

// Text is [Output] without the white space around it, and "" after an error.
func Text(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	out, err := Output(ctx, dir, env, args...)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(out)), nil
}
