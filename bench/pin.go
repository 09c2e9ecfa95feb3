package bench

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/msgpath/msgpath/internal/interleave"
)

// pin moves this process to one CPU, the same for all workers of a coordinator. Linux has it.
var pin = func() (unpin func() error, err error) { return nil, errors.ErrUnsupported }

// onOneCPU makes a worker's slices run on one CPU. The CPUs of a shared host differ in speed
// for seconds at a time and the kernel keeps a process where it is, so interleaving alone
// would compare CPUs. Set-up and verification stay free to run in parallel with other workers.
func (s *session) onOneCPU(pause interleave.Pause) interleave.Pause {
	runtime.GOMAXPROCS(1)
	var unpin func() error
	return func(left int) (err error) {
		if unpin == nil {
			if unpin, err = pin(); err != nil {
				s.limit(fmt.Sprintf("Workers were not pinned to a CPU (%v): times include differences between CPUs.", err))
				unpin = func() error { return nil }
			}
		}
		if err := pause(left); err != nil || left > 0 {
			return err
		}
		return unpin()
	}
}
