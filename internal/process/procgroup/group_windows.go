package procgroup

import (
	"os"
	"os/exec"
	"syscall"
)

// Isolate leaves cmd in the console's group, because Ctrl-C is the only way to interrupt it.
func Isolate(*exec.Cmd) {}

// Signal terminates p for SIGKILL, and ignores other signals.
func Signal(p *os.Process, sig syscall.Signal) error {
	if sig == syscall.SIGKILL {
		return p.Kill()
	}
	return nil
}
