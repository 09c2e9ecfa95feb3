package relay

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
)

// recentTime is how long gossipsub is sure to keep a message for peers that ask for it.
const recentTime = 4 * time.Second

// Waku's peers hold a node to one id of each RPC with announcements, and heed only ten such RPCs in a
// heartbeat. So a peer's announcements on all topics are gathered, and go no further back than gossip.
const (
	gatherTime     = 200 * time.Millisecond
	wakuRecentTime = 3 * time.Second
)

// recent has the ids of a topic's latest messages. gossipsub announces messages only to peers
// outside the mesh, so a peer that enters it would never hear of those since the last heartbeat.
type recent struct {
	mu  sync.Mutex
	ids []recentID // oldest first
}

type recentID struct {
	id string
	at int64 // Unix time in nanoseconds
}

func (r *recent) add(id string, at int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if keep := pubsub.GossipSubMaxIHaveLength; len(r.ids) >= 2*keep {
		r.ids = slices.Delete(r.ids, 0, len(r.ids)-keep)
	}
	r.ids = append(r.ids, recentID{id, at})
}

// since returns the newest ids from a time on, at most limit.
func (r *recent) since(from time.Time, limit int) (ids []string) {
	first := max(from.UnixNano(), time.Now().Add(-recentTime).UnixNano())
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.ids[max(0, len(r.ids)-limit):] {
		if m.at >= first {
			ids = append(ids, m.id)
		}
	}
	return ids
}

// haves returns the announcement of the topic's messages from a time on, nil if there are none.
func (t *topic) haves(from time.Time) []*pubsubpb.ControlIHave {
	if first := time.Now().Add(-wakuRecentTime); t.relay.opts.Network == NetworkWaku && from.Before(first) {
		from = first
	}
	fit := (t.relay.opts.MaxRPCSize - rpcOverhead) / (digestedID + 2)
	ids := t.recent.since(from, min(fit, pubsub.GossipSubMaxIHaveLength))
	if ids == nil {
		return nil
	}
	return []*pubsubpb.ControlIHave{{TopicID: &t.name, MessageIDs: ids}}
}

// catchUp tells a peer in the mesh of the messages since it has connected. It must be called
// in gossipsub's event loop.
func (t *topic) catchUp(p peer.ID) {
	conn := t.relay.streams.connTo(p)
	if conn == nil {
		return
	}
	haves := t.haves(conn.Stat().Opened)
	if haves == nil {
		return
	}
	if t.relay.opts.Network != NetworkWaku {
		t.relay.router.SendControl(p, &pubsubpb.ControlMessage{Ihave: haves})
	} else if l := t.relay.outbound.linkTo(p); l != nil { // or else it is called again when there is one
		l.gather(haves[0])
	}
	if s := t.relay.streams.inboundOf(p); s != nil && s.account != nil { // a peer can ask for this again and again
		s.account.charge(digestedID*len(haves[0].GetMessageIDs()), false)
	}
}

// gather has an announcement written after gatherTime, in one RPC with those of other topics.
func (l *link) gather(have *pubsubpb.ControlIHave) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gathered == nil {
		l.gathered = make(map[string]*pubsubpb.ControlIHave)
		time.AfterFunc(gatherTime, l.writeGathered)
	}
	l.gathered[have.GetTopicID()] = have
}

// writeGathered writes nothing while the stream is replaced: the greeting makes up for that.
func (l *link) writeGathered() {
	due := time.Now()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	s, finished, haves := l.current, l.finished, slices.Collect(maps.Values(l.gathered))
	l.gathered = nil
	l.mu.Unlock()
	if s == nil || finished {
		return
	}
	if time.Since(due) > promiseTime { // behind an RPC that the peer was slow to read
		for _, have := range haves {
			l.relay.outbound.warnWithheld(l.peer, len(have.GetMessageIDs()))
		}
		return
	}
	if l.put(s, appendRPC(nil, &pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Ihave: haves}})) != nil {
		l.fail(s)
	}
}

// announced notes that a peer joins or leaves the topic. A peer in the mesh that joins has replaced
// its stream, and meanwhile gossipsub has left it out. It must be called in gossipsub's event loop.
func (t *topic) announced(p peer.ID, joins bool) {
	if s := t.relay.streams.inboundOf(p); s != nil {
		s.setSubscribed(t, joins)
	}
	if joins && t.mesh.contains(p) {
		t.catchUp(p)
	}
}

// greeting returns encoded RPCs that tell a peer all that it must know of this node: its
// topics, the meshes that the peer is in, and their messages from a time on.
func (r *Relay) greeting(p peer.ID, from time.Time) (rpcs []byte) {
	var gathered pubsubpb.RPC
	for _, t := range r.joinedAll() {
		if !t.subscribed.Load() || t.intake.isClosed() {
			continue
		}
		rpc := &pubsubpb.RPC{Subscriptions: []*pubsubpb.RPC_SubOpts{{Topicid: &t.name, Subscribe: proto.Bool(true)}}}
		if t.mesh.contains(p) {
			rpc.Control = &pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{{TopicID: &t.name}}, Ihave: t.haves(from)}
		}
		if r.opts.Network == NetworkWaku {
			proto.Merge(&gathered, rpc) //msgpath:uncounted copies control, no message
		} else {
			rpcs = appendRPC(rpcs, rpc)
		}
	}
	if len(gathered.GetSubscriptions()) > 0 {
		return appendRPC(nil, &gathered)
	}
	return rpcs
}

// appendRPC appends an RPC without messages, after its length.
func appendRPC(rpcs []byte, rpc *pubsubpb.RPC) []byte {
	rpcs = binary.AppendUvarint(rpcs, uint64(proto.Size(rpc)))
	rpcs, _ = proto.MarshalOptions{}.MarshalAppend(rpcs, rpc) //msgpath:uncounted encodes control, no message; it cannot fail
	return rpcs
}
