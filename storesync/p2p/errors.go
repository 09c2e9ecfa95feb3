package p2p

import (
	"errors"
	"fmt"
)

// Errors on which a caller may branch.
var (
	// ErrRefused is wrapped by an error of Store.Accept or an argument of Stored. It means that
	// the store would refuse the message again, so the peer is not asked for it for
	// Options.RefusalTTL. After any other error it is asked again.
	ErrRefused = errors.New("message refused")

	ErrDeclined = errors.New("peer declined the session")     // the error says why
	ErrFault    = errors.New("peer broke the protocol")       // it is kept out for Options.ShunTime
	ErrBusy     = errors.New("a session with the peer is on") // that this side began
	ErrClosed   = errors.New("closed")                        // Run has ended, or Close was called
)

var (
	errTime     = errors.New("session took too long")
	errReplaced = errors.New("another peer got the place")
	errForeign  = fmt.Errorf("%w: its topic is not compared", ErrRefused)
	errUnasked  = fmt.Errorf("%w: unasked message", ErrFault)
	errOther    = fmt.Errorf("%w: another message than was asked for", ErrFault)
)

// declined is the reason why this side wants no session. It is sent to the peer, unless it
// is empty.
type declined struct{ why string }

func (d declined) Error() string {
	if d.why == "" {
		return "declined the session: peer is shunned"
	}
	return "declined the session: " + d.why
}

// faultf returns an error that is the peer's fault.
func faultf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrFault, fmt.Errorf(format, args...))
}
