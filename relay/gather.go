package relay

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
)

// Catching up in a Waku network. Its peers hold a node to one id of each RPC with announcements, and
// heed only ten such RPCs in a heartbeat, so a peer's announcements on all topics go out together.
// go-waku drops messages when it is busy, so they are repeated, as long as gossip would be.
const (
	gatherTime     = 200 * time.Millisecond
	wakuRecentTime = 3 * time.Second
)

// gather has a topic's messages of a period announced after gatherTime, or with the next repetition.
func (l *link) gather(t *topic, missed period) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gathered == nil {
		l.gathered = make(map[*topic]period)
		time.AfterFunc(gatherTime, l.writeGathered)
	}
	l.gathered[t] = missed
}

// stillGathered returns the announcements without the messages that have become too old, and has
// writeGathered called again if any is left. The caller holds l.mu.
func (l *link) stillGathered() (haves []*pubsubpb.ControlIHave, ids int) {
	for t, missed := range l.gathered {
		have := t.haves(missed)
		if have == nil {
			delete(l.gathered, t)
			continue
		}
		haves, ids = append(haves, have...), ids+len(have[0].GetMessageIDs())
	}
	if haves == nil || l.ctx.Err() != nil {
		l.gathered = nil
		return nil, 0
	}
	time.AfterFunc(pubsub.GossipSubHeartbeatInterval, l.writeGathered)
	return haves, ids
}

func (l *link) writeGathered() {
	due := time.Now()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	haves, ids := l.stillGathered()
	s, finished := l.current, l.finished
	l.mu.Unlock()
	score, _ := l.relay.Score(l.peer)
	switch {
	case haves == nil, s == nil, finished:
	case score < gossipThreshold: // gossipsub would not answer its IWANT
	case time.Since(due) > promiseTime: // behind an RPC that the peer was slow to read
		l.relay.outbound.warnWithheld(l.peer, ids)
	case l.put(s, appendRPC(nil, &pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Ihave: haves}})) != nil:
		l.fail(s)
	}
}
