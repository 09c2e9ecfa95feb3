package caller

import "context"

// A Kind is where a call of the relay comes from.
type Kind uint8

const (
	Outside     Kind = iota // not a stage
	Handler                 // a stage that a topic's handler runs
	Store                   // a stage that Stored runs, while the handler may be waiting for the store
	Application             // a stage of Options.Application
)

type key struct{}

// Mark returns a context for which Of returns k.
func (k Kind) Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, k) }

// Of returns the mark of a context.
func Of(ctx context.Context) Kind {
	k, _ := ctx.Value(key{}).(Kind)
	return k
}

// BlocksHandler reports whether a topic's handler may be waiting for the caller.
func (k Kind) BlocksHandler() bool { return k == Handler || k == Store }
