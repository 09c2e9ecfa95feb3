package acceptance

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A checkout is the directory of msgpath's source.
type checkout string

// require returns why a program cannot be run on the source.
func (c checkout) require(program string) error {
	for _, name := range []string{"go.mod", "msgpath.lock", productionPackage} {
		if _, err := os.Stat(filepath.Join(string(c), name)); err != nil {
			return fmt.Errorf("%s not found: run this at the top of a checkout of msgpath", name)
		}
	}
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("%s is not on PATH", program)
	}
	return nil
}

// run returns a program's standard output, also if it fails.
func (c checkout) run(ctx context.Context, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = string(c), &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets go remove its temporary files
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.Output()
	if err == nil {
		return out, nil
	}
	if cause := firstError(stderr.String()); cause != "" {
		err = fmt.Errorf("%w: %s", err, cause)
	}
	return out, fmt.Errorf("%s %s: %w", program, args[0], err)
}

// firstError returns the first line of output that is neither progress nor a package heading.
func firstError(output string) string {
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "# ") && !strings.HasPrefix(line, "go: downloading ") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}
