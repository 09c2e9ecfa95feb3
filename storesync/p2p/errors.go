package p2p

import (
	"errors"
	"fmt"
)

// Errors on which a caller may branch.
var (
	// ErrRefused is wrapped by an error of Store.Accept or an argument of Stored. It means that
	// the store would refuse the message again, so the peer is not asked for the message for
	// Options.RefusalTTL. After any other error the peer is asked again.
	ErrRefused = errors.New("message refused")

	ErrDeclined = errors.New("peer declined the session")     // the error includes the peer's reason
	ErrFault    = errors.New("peer broke the protocol")       // the peer is kept out for Options.ShunTime
	ErrBusy     = errors.New("a session with the peer is on") // this side has begun one that has not ended
	ErrClosed   = errors.New("closed")                        // Run has ended, or Close was called
)

var (
	errSessionTimeout = errors.New("session took too long")
	errReplaced       = errors.New("another peer got the place")
	errForeignTopic   = fmt.Errorf("%w: its topic is not compared", ErrRefused)
	errUnasked        = fmt.Errorf("%w: unasked message", ErrFault)
	errWrongMessage   = fmt.Errorf("%w: another message than was asked for", ErrFault)
)

// declinedError means that this side declines a session. The reason is sent to the peer. For a shunned peer it is
// empty, and nothing is sent.
type declinedError struct{ reason string }

func (d declinedError) Error() string {
	if d.reason == "" {
		return "declined the session: peer is shunned"
	}
	return "declined the session: " + d.reason
}

// faultf returns an error that is the peer's fault.
func faultf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrFault, fmt.Errorf(format, args...))
}
