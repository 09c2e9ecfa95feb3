package backfill

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/message"
)

// Arrival is the Envelope.Arrival of a fetched message: one that store sync has copied from a peer's archive.
var Arrival = message.Arrival{From: "archive"}

// maxAbsence is the length of the Absence before a restart.
const maxAbsence = 10 * time.Minute

// An Absence is the period just before a node's start. Fetched messages from this period still reach subscribers.
type Absence struct {
	from, to int64 // Unix time in nanoseconds
}

// End ends the absence at the current time. The node calls it when it starts, before any relay.Stage runs. The absence
// is empty unless restarted is true. Pass true only if the node's archive already holds messages: a node with an empty
// archive also fetches messages that its subscribers have already received.
func (a *Absence) End(restarted bool) {
	a.to = time.Now().UnixNano()
	a.from = a.to
	if restarted {
		a.from -= int64(maxAbsence)
	}
}

type absenceKey struct{}

// Mark returns a copy of ctx that carries the absence. Pass it to the node's stages, so that Skip and Missed find it.
func (a *Absence) Mark(ctx context.Context) context.Context {
	return context.WithValue(ctx, absenceKey{}, a)
}

// absenceFor returns the Absence in ctx if env is a fetched message, and otherwise nil. A fetched message is
// already decoded, so the caller may use env.Decoded if the result is not nil.
func absenceFor(ctx context.Context, env *message.Envelope) *Absence {
	if env.Arrival() != Arrival {
		return nil
	}
	a, _ := ctx.Value(absenceKey{}).(*Absence)
	return a
}

// Missed reports whether store sync has fetched env and its timestamp is before the node's start.
func Missed(ctx context.Context, env *message.Envelope) bool {
	a := absenceFor(ctx, env)
	return a != nil && env.Decoded().GetTimestamp() < a.to
}

// stage has the signature of relay.Stage. This package does not import package relay, because light clients import
// this package through package filter, and would then depend on relay too.
type stage = func(context.Context, *message.Envelope) error

// Skip returns a stage that calls next for every message except fetched messages from before the [Absence].
func Skip(next stage) stage {
	return func(ctx context.Context, env *message.Envelope) error {
		if a := absenceFor(ctx, env); a != nil && env.Decoded().GetTimestamp() < a.from {
			return nil
		}
		return next(ctx, env)
	}
}
