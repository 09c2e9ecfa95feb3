package caller

import "context"

// A Kind says from where the relay is called: from which kind of stage, if any.
type Kind uint8

const (
	Outside     Kind = iota // not a stage
	Handler                 // a stage that a topic's handler runs
	Store                   // a stage that Relay.Stored runs, while the handler may be waiting for the store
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

// BlocksHandler reports whether a topic's handler may be waiting for the caller.
func (k Kind) BlocksHandler() bool { return k == Handler || k == Store }
