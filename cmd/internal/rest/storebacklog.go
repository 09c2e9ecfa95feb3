package rest

// This file keeps a replica on a slow link from making a forward query endless. storequery.go has the design.
//
// Each page waits for all its nodes, so new messages may arrive faster than the query reads them. A spare node's
// backlog, which is what it had stored when the second page began, is read however long that takes. The node's further
// pages may then take as long again, plus one peerTimeout. If it still has more, it is overdue: the query names it, and
// the other nodes go on at their own pace.
//
// Only the time of the node's answers counts, and not the client's pauses. An overdue node must be named, because a new
// message that only it has would leave a gap. A node that has stopped being spare is known to have messages of its own,
// and is read to its end.

import (
	"context"
	"slices"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/waku/store"
)

// A backlog says how much longer a forward query waits for a spare node.
type backlog struct {
	// Newest is the backlog's last entry, or nil if the node has not been asked for it. A time would not do: a list of
	// hashes has no timestamps, and a message can be stamped in the future.
	Newest *message.Hash

	IsRead   bool          // the query has passed Newest
	TimeLeft time.Duration // for the node's pages after Newest
}

// pass records that the query has passed the node's entry with hash.
func (b *backlog) pass(hash message.Hash) {
	if b.Newest != nil && *b.Newest == hash {
		b.IsRead = true
	}
}

// recordWait records that the node has taken d to answer.
func (b *backlog) recordWait(d time.Duration) {
	switch {
	case b.IsRead:
		b.TimeLeft -= d
	case b.Newest != nil:
		b.TimeLeft += d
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
			up[i].Backlog = backlog{Newest: &p.entries[0].Hash, TimeLeft: peerTimeout}
		}
	}
	return up, downNodes(pages), nil
}

// leaveOutOverdue ends each of the merged pages whose node is overdue, and marks that node as down.
func leaveOutOverdue(pages []*nodePage) {
	for _, p := range pages {
		if p.node.IsSpare && p.node.Backlog.TimeLeft < 0 && !p.isFinished() {
			p.entries, p.nextPage = nil, nil
			p.isDown = true
		}
	}
}
