package pgserver

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func init() {
	all := attributes
	attributes = func(owner *account) *syscall.SysProcAttr {
		a := all(owner)
		a.Pdeathsig = syscall.SIGQUIT // when the thread that started it dies, which is with the process
		return a
	}
	limitCPUs = func(pid, n int) error {
		var ours, limited unix.CPUSet
		if err := unix.SchedGetaffinity(0, &ours); err != nil {
			return err
		}
		for cpu := 0; limited.Count() < min(n, ours.Count()); cpu++ {
			if ours.IsSet(cpu) {
				limited.Set(cpu)
			}
		}
		return unix.SchedSetaffinity(pid, &limited)
	}
}
