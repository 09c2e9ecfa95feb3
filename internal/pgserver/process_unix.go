//go:build unix

package pgserver

import "syscall"

// attributes returns the settings of a server's process. Linux extends them.
var attributes = func(owner *account) *syscall.SysProcAttr {
	a := new(syscall.SysProcAttr)
	if owner != nil {
		a.Credential = &syscall.Credential{Uid: owner.uid, Gid: owner.gid}
	}
	return a
}
