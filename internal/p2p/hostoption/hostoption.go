// Package hostoption passes a libp2p option to node.Node.Run in its context. Tests in any package of this module use it
// to put a node on a simulated network, which node.Options does not offer.
package hostoption

import (
	"context"

	"github.com/libp2p/go-libp2p"
)

type optionKey struct{}

// With returns a copy of ctx that makes node.Node.Run add option to the options of its host.
func With(ctx context.Context, option libp2p.Option) context.Context {
	return context.WithValue(ctx, optionKey{}, option)
}

// Of returns the option that With has put into ctx, or nil.
func Of(ctx context.Context) libp2p.Option {
	option, _ := ctx.Value(optionKey{}).(libp2p.Option)
	return option
}
