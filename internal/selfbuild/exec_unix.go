//go:build unix

package selfbuild

import (
	"os"
	"syscall"
)

const exeSuffix = ""

// Exec replaces this process with program, which so gets its signals and sets its exit code.
// It returns only if the program cannot start.
func Exec(program string, args []string) error {
	return syscall.Exec(program, append([]string{program}, args...), os.Environ())
}
