package backfill

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/message"
)

// Arrival marks a message that store sync has fetched.
var Arrival = message.Arrival{From: "archive"}

// longestAbsence is how far back a restarted node pushes what it has missed.
const longestAbsence = 10 * time.Minute

// An Absence is the time before a node's start whose messages its subscribers still get.
type Absence struct {
	from, to int64 // Unix time in nanoseconds
}

// End notes that the node starts now. Call it before any stage runs. Only a node with earlier messages in its archive
// counts as restarted: an empty archive also fetches what the subscribers have had.
func (a *Absence) End(restarted bool) {
	a.to = time.Now().UnixNano()
	a.from = a.to
	if restarted {
		a.from -= int64(longestAbsence)
	}
}

type key struct{}

// Mark returns the context for the node's stages, in which Skip and Missed find a.
func (a *Absence) Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, a) }

// absenceFor returns nil unless store sync has fetched env, and so has decoded it.
func absenceFor(ctx context.Context, env *message.Envelope) *Absence {
	if env.Arrival() != Arrival {
		return nil
	}
	a, _ := ctx.Value(key{}).(*Absence)
	return a
}

// Missed reports whether env was fetched and is from before the node's start.
func Missed(ctx context.Context, env *message.Envelope) bool {
	a := absenceFor(ctx, env)
	return a != nil && env.Decoded().GetTimestamp() < a.to
}

// stage is relay.Stage. Light clients import this package through package filter, and need no relay.
type stage = func(context.Context, *message.Envelope) error

// Skip returns a stage that leaves out history.
func Skip(next stage) stage {
	return func(ctx context.Context, env *message.Envelope) error {
		if a := absenceFor(ctx, env); a != nil && env.Decoded().GetTimestamp() < a.from {
			return nil
		}
		return next(ctx, env)
	}
}
