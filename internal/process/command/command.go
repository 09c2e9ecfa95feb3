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

const killDelay = 10 * time.Second // how long a program has to exit after the interrupt, before it is killed

// An Error is the failure of a program.
type Error struct {
	Args   []string // the program and its arguments
	Err    error    // an *exec.ExitError if the program has run
	Stderr string
}

func (e *Error) Error() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s: %v\n%s", filepath.Base(e.Args[0]), strings.Join(e.Args[1:], " "), e.Err, e.Stderr))
}

func (e *Error) Unwrap() error { return e.Err }

// Output runs args[0] in dir, with env added to the environment, and returns its standard output,
// even if the program fails. The error is ctx.Err() if ctx has ended, and otherwise an *Error.
func Output(ctx context.Context, dir string, env []string, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := Run(ctx, &out, dir, env, args...)
	return out.Bytes(), err
}

// Run is like [Output], but writes the standard output to stdout while the program runs.
func Run(ctx context.Context, stdout io.Writer, dir string, env []string, args ...string) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	if runtime.GOOS != "windows" { // Windows can kill a process, but not interrupt it
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	}
	cmd.WaitDelay = killDelay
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

// Text is like [Output], but trims the white space around the output. After an error it returns "".
func Text(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	out, err := Output(ctx, dir, env, args...)
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(out)), nil
}
