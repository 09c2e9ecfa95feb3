package p2p

import (
	"errors"
	"fmt"
)

// Errors on which a caller may branch.
var (
	// ErrRefused marks a message that the store will not take, however often it is fetched. Wrap it in the error
	// that Store.Accept returns or that is passed to [Syncer.Stored]. The peer is then not asked for the message
	// for Options.RefusalTTL. After any other error the peer is asked again.
	ErrRefused = errors.New("message refused")

	ErrDeclined = errors.New("peer declined the session") // the error includes the peer's reason
	ErrFault    = errors.New("peer broke the protocol")   // its sessions are then declined for 10 minutes
	ErrClosed   = errors.New("closed")                    // Run has ended, or Close was called

	// ErrBusy means that a session that this node began is still running.
	ErrBusy = errors.New("a session with the peer is already in progress")
)

var (
	errSessionTimeout = errors.New("session took too long")
	errEvicted        = errors.New("session evicted to make room for another peer")
	errForeignTopic   = fmt.Errorf("%w: its topic is not compared", ErrRefused)
	errUnasked        = fmt.Errorf("%w: unasked message", ErrFault)
	errWrongMessage   = fmt.Errorf("%w: another message than was asked for", ErrFault)
)

// declinedError means that this side declines a session. The reason is sent to the peer. It is empty if the peer is
// shunned for breaking the protocol, and then nothing is sent.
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
