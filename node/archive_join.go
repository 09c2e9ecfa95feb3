package node

import (
	"context"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
)

// joinArchive refuses an archive with another hash, and a shared one on which a node runs with another
// retention.
func (n *Node) joinArchive(ctx context.Context, backend archive.Backend) error {
	if shared, ok := backend.(*postgres.Database); ok {
		return shared.Join(ctx, n.options.Relay.Hash, n.options.Retention)
	}
	return archive.CheckHash(ctx, backend, n.options.Relay.Hash)
}
