package fence

import "syscall"

// init turns the check on if MSGPATH_FENCE names a file for the reports. Without it, the program
// behaves like an ordinary build.
func init() {
	name, wanted := syscall.Getenv("MSGPATH_FENCE")
	if !wanted {
		return
	}
	var err error
	if output, err = syscall.Open(name, syscall.O_WRONLY|syscall.O_APPEND|syscall.O_CLOEXEC, 0); err != nil {
		return
	}
	const private = syscall.MAP_PRIVATE | syscall.MAP_ANON | syscall.MAP_NORESERVE
	if arena, err = syscall.Mmap(-1, 0, arenaSize, readWrite, private); err != nil {
		return
	}
	hooks.Fault, hooks.Kernel = fault, kernel
	hooks.Get, hooks.Put = get, put
	hooks.Lend, hooks.Advance, hooks.Overwrite = lendBuffered, advance, overwrite
	report("started", &noLoan, nil)
}
