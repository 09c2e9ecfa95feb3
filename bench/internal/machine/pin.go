package machine

import "errors"

// A Pinner sets the CPU affinity of this process.
type Pinner struct {
	Pin   func(n int) error // pins the process to the nth allowed CPU, modulo the number of allowed CPUs
	Unpin func() error      // restores the affinity that the process had when NewPinner was called
}

// NewPinner returns a Pinner on Linux, and errors.ErrUnsupported on other systems.
var NewPinner = func() (Pinner, error) { return Pinner{}, errors.ErrUnsupported }
