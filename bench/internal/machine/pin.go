package machine

import "errors"

// A Pinner sets the CPU affinity of this process.
type Pinner struct {
	Pin   func(n int) error // to the nth allowed CPU, modulo their number
	Unpin func() error
}

// NewPinner works on Linux.
var NewPinner = func() (Pinner, error) { return Pinner{}, errors.ErrUnsupported }
