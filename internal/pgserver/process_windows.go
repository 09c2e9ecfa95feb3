package pgserver

import "syscall"

// attributes is never reached: [Find] refuses to run on Windows.
func attributes(*account) *syscall.SysProcAttr { return nil }
