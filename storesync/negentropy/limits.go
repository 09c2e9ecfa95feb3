package negentropy

import (
	"cmp"
	"errors"
	"fmt"
)

// Errors that a peer's frame can cause. The errors that wrap them give details, such as
// the offset in a malformed frame.
var (
	ErrMalformed = errors.New("malformed frame")
	ErrLimit     = errors.New("limit exceeded")
	ErrVersion   = errors.New("unsupported protocol version")
)

// MinFrameBytes is the smallest valid Limits.FrameBytes other than 0.
const MinFrameBytes = 4096

// Limits bound one session. A field left at zero gets the default that follows "0:" in its comment. If two sets have
// more differences than the limits allow, reconcile them in several time ranges.
type Limits struct {
	FrameBytes     int // largest frame that this side makes; 0: no limit, else at least MinFrameBytes
	PeerFrameBytes int // largest frame accepted from the peer; 0: 16 MiB
	PeerRanges     int // most ranges in one frame from the peer; 0: 262,144
	PeerIDs        int // most ids in one frame from the peer, summed over its ranges; 0: 262,144
	Need           int // most ids that an Initiator reports in Diff.Need over all steps; 0: 1,048,576
	Rounds         int // most frames accepted from the peer; 0: 65,536
}

// Validate reports everything wrong with l.
func (l Limits) Validate() error {
	var errs []error
	for _, f := range []struct {
		name  string
		value int
	}{
		{"FrameBytes", l.FrameBytes},
		{"PeerFrameBytes", l.PeerFrameBytes},
		{"PeerRanges", l.PeerRanges},
		{"PeerIDs", l.PeerIDs},
		{"Need", l.Need},
		{"Rounds", l.Rounds},
	} {
		if f.value < 0 {
			errs = append(errs, fmt.Errorf("negentropy: limits: %s %d is negative", f.name, f.value))
		}
	}
	if l.FrameBytes > 0 && l.FrameBytes < MinFrameBytes {
		errs = append(errs, fmt.Errorf("negentropy: limits: FrameBytes %d is below %d", l.FrameBytes, MinFrameBytes))
	}
	return errors.Join(errs...)
}

func (l Limits) withDefaults() Limits {
	l.PeerFrameBytes = cmp.Or(l.PeerFrameBytes, 16<<20)
	l.PeerRanges = cmp.Or(l.PeerRanges, 1<<18)
	l.PeerIDs = cmp.Or(l.PeerIDs, 1<<18)
	l.Need = cmp.Or(l.Need, 1<<20)
	l.Rounds = cmp.Or(l.Rounds, 1<<16)
	return l
}

// checkLimit returns an error if got is more than limit.
func checkLimit(what string, got, limit int) error {
	if got > limit {
		return fmt.Errorf("%w: %d %s, limit %d", ErrLimit, got, what, limit)
	}
	return nil
}
