package filter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/address"
	"github.com/msgpath/msgpath/internal/wire"
	"github.com/msgpath/msgpath/message/pb"
)

// refusal is the error of a request that is refused.
type refusal struct {
	why  Refusal
	desc string
}

func (r *refusal) Error() string { return r.desc }

func refuse(why Refusal, format string, args ...any) error {
	return &refusal{why, fmt.Sprintf(format, args...)}
}

// Clients of nwaku look for these words.
var errUnknown = refuse(RefuseUnknown, "peer has no subscriptions")

// answer carries out a request and writes the answer. A malformed request is answered too. A
// peer that subscribes for the first time gets a goroutine, whose context is pushing.
func (s *Server) answer(pushing context.Context, in wire.Request, w io.Writer) error {
	req, err := new(pb.FilterSubscribeRequest), in.Err
	if err == nil {
		err = unmarshal(in.Body, req)
	}
	id := wire.UnknownID
	if err == nil {
		id, err = req.GetRequestId(), s.carryOut(pushing, in.Conn.RemotePeer(), req, time.Now())
	}
	return wire.WriteFrame(w, s.response(id, err).Append(nil))
}

// response counts a request that was carried out, or refused with err, and returns the
// answer to it.
func (s *Server) response(id string, err error) wire.Status {
	if errors.Is(err, wire.ErrMalformed) {
		err = refuse(RefuseMalformed, "request: %v", err)
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		s.tally.refused[refused.why].Add(1)
		return wire.Status{RequestID: id, Code: refused.why.code(), Desc: refused.desc}
	}
	if errors.Is(err, wire.ErrRateLimited) {
		s.tally.rateLimited.Add(1)
		return wire.Status{RequestID: id, Code: StatusTooManyRequests, Desc: err.Error()}
	}
	s.tally.requests.Add(1)
	return wire.Status{RequestID: id, Code: StatusOK, Desc: "OK"}
}

// carryOut does what a peer asks for. Its error is a refusal, and then nothing has
// changed.
func (s *Server) carryOut(pushing context.Context, from peer.ID, req *pb.FilterSubscribeRequest, now time.Time) error {
	if req.GetRequestId() == "" {
		return refuse(RefuseInvalid, "request id is empty")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.table.peers[from]
	if sub != nil && s.expired(sub, now) {
		s.remove(sub, RemoveExpired)
		sub = nil
	}
	kind := req.GetFilterSubscribeType()
	switch kind {
	case pb.FilterSubscribeRequest_SUBSCRIBER_PING:
		if sub == nil {
			return errUnknown
		}
		sub.refreshed = now
		return nil
	case pb.FilterSubscribeRequest_UNSUBSCRIBE_ALL:
		if sub == nil {
			return errUnknown
		}
		s.remove(sub, RemoveUnsubscribed)
		return nil
	case pb.FilterSubscribeRequest_SUBSCRIBE, pb.FilterSubscribeRequest_UNSUBSCRIBE:
	default:
		return refuse(RefuseInvalid, "filter subscribe type %d is unknown", kind)
	}
	if err := checkCriteria(req.GetPubsubTopic(), req.GetContentTopics()); err != nil {
		return refuse(RefuseInvalid, "%v", err)
	}
	all := criteria(req.GetPubsubTopic(), req.GetContentTopics())
	if kind == pb.FilterSubscribeRequest_UNSUBSCRIBE {
		return s.unsubscribe(sub, all)
	}
	return s.subscribe(pushing, from, sub, all, now)
}

// subscribe adds subscriptions to those of the peer from. Its subscriber sub is nil if
// it has none. The caller holds s.mu.
func (s *Server) subscribe(pushing context.Context, from peer.ID, sub *subscriber, to []criterion, now time.Time) error {
	first := sub == nil
	if first {
		sub = &subscriber{
			peer: from, criteria: make(map[criterion]bool),
			live: s.live.newQueue(s.opts.Queue), missed: s.missed.newQueue(s.opts.Queue),
		}
	}
	if first && len(s.table.peers) >= s.opts.MaxPeers && len(to) <= s.opts.MaxTopics {
		s.makeRoom(from)
	}
	if err := s.table.checkRoom(sub, to); err != nil {
		return refuse(RefuseFull, "no room for the subscription: %v", err)
	}
	if first {
		pushing, sub.end = context.WithCancel(pushing)
		s.pushers.Go(func() { s.pushTo(pushing, sub) })
	}
	s.table.subscribe(sub, to)
	sub.refreshed = now
	return nil
}

// makeRoom removes one peer to make room for another: a disconnected peer, or one from the
// address with the most places, if the newcomer's address has at least two places less. So
// one address cannot take all places, however many identities it has. The caller holds s.mu.
func (s *Server) makeRoom(newcomer peer.ID) {
	places, addresses := make(map[string]int), make(map[peer.ID]string)
	for p, sub := range s.table.peers {
		from := addressOf(s.host, p)
		if from == "" {
			s.remove(sub, RemoveReplaced)
			return
		}
		places[from]++
		addresses[p] = from
	}
	var replaced *subscriber
	most := places[addressOf(s.host, newcomer)] + 1
	for p, sub := range s.table.peers {
		if n := places[addresses[p]]; n > most {
			replaced, most = sub, n
		}
	}
	if replaced != nil {
		s.remove(replaced, RemoveReplaced)
	}
}

// addressOf returns the address of a connected peer, "" for another peer.
func addressOf(h host.Host, p peer.ID) string {
	if conns := h.Network().ConnsToPeer(p); len(conns) > 0 {
		return address.Of(conns[0])
	}
	return ""
}

// unsubscribe ends subscriptions of a peer; sub is nil if it has none. The caller
// holds s.mu.
func (s *Server) unsubscribe(sub *subscriber, from []criterion) error {
	if sub == nil {
		return errUnknown
	}
	if !slices.ContainsFunc(from, func(c criterion) bool { return sub.criteria[c] }) {
		return refuse(RefuseUnknown, "peer has no subscriptions that match: it is subscribed to none of these topics")
	}
	if s.table.unsubscribe(sub, from); len(sub.criteria) == 0 {
		s.remove(sub, RemoveUnsubscribed)
	}
	return nil
}
