package caller

import "context"

// A Kind says who is calling the relay: which kind of relay.Stage, or no stage at all.
type Kind uint8

const (
	Outside     Kind = iota // the caller is not a stage
	Handler                 // a stage run by a topic's handler, the goroutine that processes the topic's messages
	Store                   // a stage run by Relay.Stored; the topic's handler may be waiting for the store meanwhile
	Application             // a stage of relay.Options.Application
)

type kindKey struct{}

// Mark returns a context for which Of returns k.
func (k Kind) Mark(ctx context.Context) context.Context { return context.WithValue(ctx, kindKey{}, k) }

// Of returns the Kind that ctx was marked with, or Outside if it has no mark.
func Of(ctx context.Context) Kind {
	k, _ := ctx.Value(kindKey{}).(Kind)
	return k
}

// BlocksHandler reports whether a topic's handler may be waiting for a caller of kind k to return.
func (k Kind) BlocksHandler() bool { return k == Handler || k == Store }
