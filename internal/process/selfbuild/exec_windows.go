package selfbuild

import (
	"os"
	"os/exec"
)

const exeSuffix = ".exe"

// Exec runs program and exits with its exit code. The console sends Ctrl-C to both processes.
// Exec returns only if the program cannot start.
func Exec(program string, args []string) error {
	cmd := exec.Command(program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := cmd.Run()
	if cmd.ProcessState != nil {
		os.Exit(cmd.ProcessState.ExitCode())
	}
	return err
}
