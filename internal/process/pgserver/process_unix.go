//go:build unix

package pgserver

import "syscall"

// sysProcAttr returns the attributes that make a process run as owner. process_linux.go wraps it to add more.
var sysProcAttr = func(owner *account) *syscall.SysProcAttr {
	a := new(syscall.SysProcAttr)
	if owner != nil {
		a.Credential = &syscall.Credential{Uid: owner.uid, Gid: owner.gid}
	}
	return a
}
