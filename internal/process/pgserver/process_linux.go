package pgserver

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func init() {
	unixSysProcAttr := sysProcAttr
	sysProcAttr = func(owner *account) *syscall.SysProcAttr {
		a := unixSysProcAttr(owner)
		// The server gets this signal when the thread that started it ends, which happens when this process ends.
		a.Pdeathsig = syscall.SIGQUIT
		return a
	}
	limitCPUs = func(pid, n int) error {
		var allowed, limited unix.CPUSet
		if err := unix.SchedGetaffinity(0, &allowed); err != nil {
			return err
		}
		for cpu := 0; limited.Count() < min(n, allowed.Count()); cpu++ {
			if allowed.IsSet(cpu) {
				limited.Set(cpu)
			}
		}
		return unix.SchedSetaffinity(pid, &limited)
	}
}
