//go:build unix

package selfbuild

import (
	"os"
	"syscall"
)

const exeSuffix = ""

// Exec replaces this process with program, so that program receives the signals and sets the exit code.
// Exec returns only if the program cannot start.
func Exec(program string, args []string) error {
	return syscall.Exec(program, append([]string{program}, args...), os.Environ())
}
