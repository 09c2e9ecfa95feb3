package rest

// This file keeps a replica on a slow link from making a forward query endless. storequery.go has the design.
//
// Each page waits for all its nodes, so new messages may arrive faster than the query reads them. A spare node is
// therefore read through its backlog, which is what it had stored when the second page began, and then for as many
// entries again. If it still has more, it is overdue: the query names it, and the other nodes go on at their own pace.
//
// The entries after the backlog let an ordinary query reach the end of every node, and so name none. An overdue node
// must be named, because a new message that only it has would leave a gap. A node that has stopped being spare is known
// to have such messages, and is read to its end.

import (
	"context"
	"slices"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/waku/store"
)

// A backlog says how far a query has read a spare node, relative to what that node had stored at the second page.
type backlog struct {
	// Newest is the backlog's last entry, or nil if the node has not been asked for it. A time would not do: a list of
	// hashes has no timestamps, and a message can be stamped in the future.
	Newest *message.Hash

	IsRead  bool // the query has passed Newest
	Balance int  // the number of entries read from the backlog, minus the number read after it
}

// count records that the query has passed the node's entry with hash.
func (b *backlog) count(hash message.Hash) {
	switch {
	case b.Newest == nil:
	case b.IsRead:
		b.Balance--
	default:
		b.Balance++
		b.IsRead = hash == *b.Newest
	}
}

// findBacklogs returns nodes with a backlog for each spare node, if r is a forward query. It also returns the spare
// nodes that it has found to be down, and has left out.
func (s *Server) findBacklogs(
	ctx context.Context, r store.Request, nodes []queriedNode,
) (up []queriedNode, down []string, err error) {
	var pages []*nodePage
	for _, n := range nodes {
		if r.Forward && n.IsSpare && n.Backlog.Newest == nil {
			pages = append(pages, &nodePage{node: queriedNode{ID: n.ID, IsSpare: true}})
		}
	}
	r.Forward = false
	r.Limit = 1
	if err := s.fetchEach(ctx, r, pages); err != nil {
		return nil, nil, err
	}
	up = slices.Clone(nodes)
	for _, p := range pages {
		i := slices.IndexFunc(up, func(n queriedNode) bool { return n.ID == p.node.ID })
		switch {
		case p.isDown:
			up = slices.Delete(up, i, i+1)
		case len(p.entries) == 1:
			up[i].Backlog.Newest = &p.entries[0].Hash
		}
	}
	return up, downNodes(pages), nil
}

// leaveOutOverdue ends each of the merged pages whose node is overdue, and marks that node as down.
func leaveOutOverdue(pages []*nodePage) {
	for _, p := range pages {
		isUsedUp := p.node.Backlog.IsRead && p.node.Backlog.Balance <= 0
		if p.node.IsSpare && isUsedUp && !p.isFinished() {
			p.entries, p.nextPage = nil, nil
			p.isDown = true
		}
	}
}
