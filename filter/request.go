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

	"github.com/msgpath/msgpath/filter/internal/filterpb"
	"github.com/msgpath/msgpath/internal/p2p/address"
	"github.com/msgpath/msgpath/internal/p2p/wire"
)

// refusal is the error of a request that is refused.
type refusal struct {
	cause Refusal
	desc  string
}

func (r *refusal) Error() string { return r.desc }

func refuse(cause Refusal, format string, args ...any) error {
	return &refusal{cause, fmt.Sprintf(format, args...)}
}

// errNoSubscriptions has the same text as nwaku's error, because clients written for nwaku look for that text.
var errNoSubscriptions = refuse(RefuseUnknown, "peer has no subscriptions")

// answer applies a request and writes the answer. A malformed request is answered too. A
// peer that subscribes for the first time gets a pusher goroutine, whose context derives from pushCtx.
func (s *Server) answer(pushCtx context.Context, in wire.Request, w io.Writer) error {
	req := new(filterpb.FilterSubscribeRequest)
	err := in.Err
	if err == nil {
		err = unmarshal(in.Body, req)
	}
	id := wire.UnknownID
	if err == nil {
		id = req.GetRequestId()
		err = s.applyRequest(pushCtx, in.Conn.RemotePeer(), req, time.Now())
	}
	return wire.WriteFrame(w, s.countAndBuildStatus(id, err).Append(nil))
}

// countAndBuildStatus counts the outcome of the request with this id, and returns the answer to send. err is nil if
// the request succeeded.
func (s *Server) countAndBuildStatus(id string, err error) wire.Status {
	if errors.Is(err, wire.ErrMalformed) {
		err = refuse(RefuseMalformed, "request: %v", err)
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		s.tally.refused[refused.cause].Add(1)
		return wire.Status{RequestID: id, Code: refused.cause.statusCode(), Desc: refused.desc}
	}
	if errors.Is(err, wire.ErrRateLimited) {
		s.tally.rateLimited.Add(1)
		return wire.Status{RequestID: id, Code: StatusTooManyRequests, Desc: err.Error()}
	}
	s.tally.requests.Add(1)
	return wire.Status{RequestID: id, Code: StatusOK, Desc: "OK"}
}

// applyRequest does what a peer asks for. An error is a *refusal, and means that no part of the request was applied.
// A refused request may still have removed a peer whose subscriptions had expired.
func (s *Server) applyRequest(
	pushCtx context.Context, from peer.ID, req *filterpb.FilterSubscribeRequest, now time.Time,
) error {
	if req.GetRequestId() == "" {
		return refuse(RefuseInvalid, "request id is empty")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.table.peers[from]
	if sub != nil && s.isExpired(sub, now) {
		s.remove(sub, RemoveExpired)
		sub = nil
	}
	kind := req.GetFilterSubscribeType()
	switch kind {
	case filterpb.FilterSubscribeRequest_SUBSCRIBER_PING:
		if sub == nil {
			return errNoSubscriptions
		}
		sub.refreshedAt = now
		return nil
	case filterpb.FilterSubscribeRequest_UNSUBSCRIBE_ALL:
		if sub == nil {
			return errNoSubscriptions
		}
		s.remove(sub, RemoveUnsubscribed)
		return nil
	case filterpb.FilterSubscribeRequest_SUBSCRIBE, filterpb.FilterSubscribeRequest_UNSUBSCRIBE:
	default:
		return refuse(RefuseInvalid, "filter subscribe type %d is unknown", kind)
	}
	if err := checkCriteria(req.GetPubsubTopic(), req.GetContentTopics()); err != nil {
		return refuse(RefuseInvalid, "%v", err)
	}
	topics := criteria(req.GetPubsubTopic(), req.GetContentTopics())
	if kind == filterpb.FilterSubscribeRequest_UNSUBSCRIBE {
		return s.unsubscribe(sub, topics)
	}
	return s.subscribe(pushCtx, from, sub, topics, now)
}

// subscribe adds topics to the subscriptions of the peer from. sub is that peer's entry in the table, or nil if it
// has none yet. The caller holds s.mu.
func (s *Server) subscribe(
	pushCtx context.Context, from peer.ID, sub *subscriber, topics []criterion, now time.Time,
) error {
	isNewPeer := sub == nil
	if isNewPeer {
		sub = &subscriber{
			peer: from, criteria: make(map[criterion]bool),
			live: s.liveBacklog.newQueue(s.opts.Queue), missed: s.missedBacklog.newQueue(s.opts.Queue),
		}
	}
	if isNewPeer && len(s.table.peers) >= s.opts.MaxPeers && len(topics) <= s.opts.MaxTopics {
		s.makeRoom(from)
	}
	if err := s.table.checkRoom(sub, topics); err != nil {
		return refuse(RefuseFull, "no room for the subscription: %v", err)
	}
	if isNewPeer {
		pushCtx, sub.stopPusher = context.WithCancel(pushCtx)
		s.pushers.Go(func() { s.runPusher(pushCtx, sub) })
	}
	s.table.subscribe(sub, topics)
	sub.refreshedAt = now
	return nil
}

// makeRoom tries to remove one peer from the full table to make room for newcomer. It prefers a disconnected peer.
// Otherwise it removes a peer of the IP address with the most subscribers, if that address has at least two more
// subscribers than the newcomer's address. So one address cannot fill the table and keep others out, however many
// peer IDs it has. The caller holds s.mu.
func (s *Server) makeRoom(newcomer peer.ID) {
	peersPerAddress := make(map[string]int)
	addresses := make(map[peer.ID]string)
	for p, sub := range s.table.peers {
		addr := addressOf(s.host, p)
		if addr == "" {
			s.remove(sub, RemoveReplaced)
			return
		}
		peersPerAddress[addr]++
		addresses[p] = addr
	}
	var replaced *subscriber
	mostPeers := peersPerAddress[addressOf(s.host, newcomer)] + 1
	for p, sub := range s.table.peers {
		if n := peersPerAddress[addresses[p]]; n > mostPeers {
			replaced, mostPeers = sub, n
		}
	}
	if replaced != nil {
		s.remove(replaced, RemoveReplaced)
	}
}

// addressOf returns the IP address of p (see address.Of), or "" if p is not connected.
func addressOf(h host.Host, p peer.ID) string {
	if conns := h.Network().ConnsToPeer(p); len(conns) > 0 {
		return address.Of(conns[0])
	}
	return ""
}

// unsubscribe ends a peer's subscriptions to topics. sub is nil if the peer has no subscriptions. The caller
// holds s.mu.
func (s *Server) unsubscribe(sub *subscriber, topics []criterion) error {
	if sub == nil {
		return errNoSubscriptions
	}
	if !slices.ContainsFunc(topics, func(c criterion) bool { return sub.criteria[c] }) {
		return refuse(RefuseUnknown, "peer has no subscriptions that match: it is subscribed to none of these topics")
	}
	s.table.unsubscribe(sub, topics)
	if len(sub.criteria) == 0 {
		s.remove(sub, RemoveUnsubscribed)
	}
	return nil
}
