package pgserver

import "syscall"

// sysProcAttr is never called, because [Find] returns an error on Windows.
func sysProcAttr(*account) *syscall.SysProcAttr { return nil }
