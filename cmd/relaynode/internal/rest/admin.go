package rest

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

const maxDials = 100 // of one request

func (s *Server) connectPeers(w http.ResponseWriter, r *http.Request) error {
	addresses, err := s.readList(w, r)
	if err != nil {
		return err
	}
	if len(addresses) > maxDials {
		return errorf(http.StatusBadRequest, "%d addresses: want at most %d", len(addresses), maxDials)
	}
	for _, address := range addresses {
		p, err := parsePeer(address)
		if err == nil {
			err = ask(r.Context(), func(ctx context.Context) error { return s.dial(ctx, p) })
		}
		if err != nil {
			return badRequest(err)
		}
		// A light client dials for each request, and the node redials its configured peers itself.
		if p = s.addStatic(p); !s.noRelay && !slices.Contains(s.configured, p.ID) {
			s.redial(p)
		}
	}
	return succeed(w, nil)
}

// redialTime is how long a peer that a request has added is dialed in vain. No route removes a peer,
// so there has to be an end. nwaku gives up after five attempts, which take nearly as long.
const redialTime = 3 * time.Hour

// redial keeps p connected, in place of an earlier call that has fewer addresses or has given up.
func (s *Server) redial(p peer.AddrInfo) {
	if ctx, end, ok := s.redials.Start(context.Background(), p.ID); ok {
		go func() {
			defer end()
			s.node.KeepConnected(ctx, p, redialTime)
		}()
	}
}

func parsePeer(address string) (peer.AddrInfo, error) {
	p, err := peer.AddrInfoFromString(address)
	if err != nil {
		return peer.AddrInfo{}, errorf(http.StatusBadRequest, "%.256q: want a multiaddr that ends in /p2p/ID: %.256v", address, err)
	}
	return *p, nil
}

// dial connects to a peer, also soon after a failed dial, which the host would otherwise repeat.
func (s *Server) dial(ctx context.Context, p peer.AddrInfo) error {
	return s.node.Connect(network.WithForceDirectDial(ctx, "asked for by a request"), p)
}

type filterSubscriber struct {
	Peer     string            `json:"peerId"`
	Criteria []filterCriterion `json:"filterCriteria"`
}

type filterCriterion struct {
	PubsubTopic  string `json:"pubsubTopic"`
	ContentTopic string `json:"contentTopic"`
}

func (s *Server) filterSubscribers(w http.ResponseWriter, _ *http.Request) error {
	if s.node.Filter() == nil {
		return errorf(http.StatusBadRequest, "the node is no filter server")
	}
	all := []filterSubscriber{}
	for _, sub := range s.node.Filter().Subscriptions() { // ordered by peer
		if id := sub.Peer.String(); len(all) == 0 || all[len(all)-1].Peer != id {
			all = append(all, filterSubscriber{Peer: id})
		}
		last := &all[len(all)-1]
		last.Criteria = append(last.Criteria, filterCriterion{sub.PubsubTopic, sub.ContentTopic})
	}
	writeJSON(w, http.StatusOK, all)
	return nil
}

// levels has the nearest level of ours for each of nwaku's.
var levels = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "NOTICE": slog.LevelInfo,
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
}

func (s *Server) setLogLevel(w http.ResponseWriter, r *http.Request) error {
	level, ok := levels[strings.ToUpper(r.PathValue("level"))]
	switch {
	case !ok:
		return errorf(http.StatusBadRequest, "log level %.40q: want TRACE, DEBUG, INFO, NOTICE, WARN, ERROR or FATAL", r.PathValue("level"))
	case s.options.Level == nil:
		return errorf(http.StatusNotFound, "the log level of this node is fixed")
	}
	s.options.Level.Set(level)
	return succeed(w, nil)
}
