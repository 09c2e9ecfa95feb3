package node

import (
	"context"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

// A joinable backend is one that several nodes write to: a *postgres.Database, or a backend that embeds one.
type joinable interface {
	Join(context.Context, message.Algorithm, archive.Retention) error
}

// joinArchive refuses an archive with another hash, and a shared one on which a node runs with another
// retention.
func (n *Node) joinArchive(ctx context.Context, backend archive.Backend) error {
	if shared, ok := backend.(joinable); ok {
		return shared.Join(ctx, n.options.Relay.Hash, n.options.Retention)
	}
	return archive.CheckHash(ctx, backend, n.options.Relay.Hash)
}
