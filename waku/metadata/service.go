package metadata

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/internal/wire"
)

// Protocol is the protocol's id.
const Protocol protocol.ID = "/vac/waku/metadata/1.0.0"

const (
	timeout       = 10 * time.Second // of an exchange
	lingerTime    = time.Second      // for a peer of another cluster to read the answer
	watchEvery    = time.Second      // how often Options.Shards is compared with what peers were told
	foreignLength = 1024             // peers of other clusters that are remembered
)

// Options say what a Service tells its peers. The zero value is a light client in cluster 0.
type Options struct {
	Cluster uint16
	// Shards returns the shards that the node relays now, in ascending order. It must name a shard
	// before the node subscribes to its topic: go-waku then asks again. Nil: none.
	Shards func() []uint16
	Logger *slog.Logger // nil: discarded
}

// Stats are the counts of a Service since it was made.
type Stats struct {
	Served      uint64 // requests of peers that were answered
	Refused     uint64 // requests of peers that were malformed, too large or incomplete
	Answered    uint64 // own requests that were answered
	Unsupported uint64 // own requests to peers that do not speak the protocol
	Failed      uint64 // other own requests
	Dropped     uint64 // connections closed because the peer is in another cluster
}

// A Service exchanges metadata with the peers of a host.
type Service struct {
	host    host.Host
	opts    Options
	life    *lifecycle.Life
	foreign *lru.Cache[peer.ID, string] // the id of the connection that was closed last
	warning lifecycle.Warning
	tally   struct{ served, refused, answered, unsupported, failed, dropped atomic.Uint64 }

	mu        sync.Mutex
	shards    map[peer.ID][]uint16 // of connected peers
	ended     bool                 // no exchange begins any more
	exchanges sync.WaitGroup
}

// New returns a Service on a host, which it does not close. It starts nothing.
func New(h host.Host, o Options) (*Service, error) {
	if h == nil {
		return nil, errors.New("metadata: new: host is nil")
	}
	if o.Shards == nil {
		o.Shards = func() []uint16 { return nil }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	foreign, err := lru.New[peer.ID, string](foreignLength)
	if err != nil {
		return nil, fmt.Errorf("metadata: new: %w", err)
	}
	return &Service{host: h, opts: o, life: lifecycle.New(), foreign: foreign, shards: make(map[peer.ID][]uint16)}, nil
}

// Ready returns a channel that is closed when Run answers requests.
func (s *Service) Ready() <-chan struct{} { return s.life.Ready() }

// Run asks and answers peers until ctx ends or Close is called, and then returns nil. A Service runs once.
func (s *Service) Run(ctx context.Context) error {
	ctx, end, err := s.life.Start(ctx)
	if err != nil {
		return fmt.Errorf("metadata: run: %w", err)
	}
	defer end()
	defer s.wait()
	s.host.SetStreamHandler(Protocol, func(st network.Stream) {
		if !s.begin(func() { s.answer(ctx, st) }) {
			_ = st.Reset()
		}
	})
	defer s.host.RemoveStreamHandler(Protocol)
	notifiee := &network.NotifyBundle{
		ConnectedF:    func(_ network.Network, c network.Conn) { s.begin(func() { s.greet(ctx, c.RemotePeer()) }) },
		DisconnectedF: func(_ network.Network, c network.Conn) { s.forget(c.RemotePeer()) },
	}
	s.host.Network().Notify(notifiee)
	defer s.host.Network().StopNotify(notifiee)

	told := s.tellAll(ctx)
	s.life.SetReady()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if !slices.Equal(told, s.opts.Shards()) {
				told = s.tellAll(ctx)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Close ends Run, waits for it and returns nil. Before Run it keeps Run from starting.
func (s *Service) Close() error {
	s.life.Close()
	return nil
}

// Shards returns the shards that a connected peer has named last, in ascending order, and whether it
// has told its metadata at all.
func (s *Service) Shards(p peer.ID) (shards []uint16, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shards, known = s.shards[p]
	return slices.Clone(shards), known
}

// Foreign reports whether a peer named another cluster when it was last connected. The last 1,024 such
// peers are remembered.
func (s *Service) Foreign(p peer.ID) bool { return s.foreign.Contains(p) }

// Stats returns the counts so far.
func (s *Service) Stats() Stats {
	t := &s.tally
	return Stats{
		Served: t.served.Load(), Refused: t.refused.Load(), Answered: t.answered.Load(),
		Unsupported: t.unsupported.Load(), Failed: t.failed.Load(), Dropped: t.dropped.Load(),
	}
}

// begin runs an exchange in a goroutine that Run waits for, unless Run is ending.
func (s *Service) begin(exchange func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.exchanges.Go(exchange)
	}
	return !s.ended
}

func (s *Service) wait() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.exchanges.Wait()
}

// tellAll asks every peer, since a request is the only way to tell it the node's shards.
func (s *Service) tellAll(ctx context.Context) (told []uint16) {
	told = s.opts.Shards()
	if _, named := (info{cluster: uint64(s.opts.Cluster), shards: told}).encode(); named < len(told) {
		s.opts.Logger.Warn("metadata names only the lowest shards: nwaku reads no more", "shards", len(told), "named", named)
	}
	for _, p := range s.host.Network().Peers() {
		s.begin(func() { s.ask(ctx, p) })
	}
	return told
}

// greet asks a peer that has just connected, and a light client twice. If js-waku asks at the same moment, it may use
// the stream of this node's request for its own, read nothing, and note that the node has no shards.
func (s *Service) greet(ctx context.Context, p peer.ID) {
	s.ask(ctx, p)
	if shards, known := s.Shards(p); known && len(shards) == 0 {
		s.ask(ctx, p)
	}
}

func (s *Service) ask(ctx context.Context, p peer.ID) {
	theirs, conn, err := s.request(ctx, p)
	switch {
	case err == nil:
		s.tally.answered.Add(1)
		if !s.learn(conn, theirs) {
			_ = s.host.Network().ClosePeer(p)
		}
	case errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}):
		s.tally.unsupported.Add(1)
	case ctx.Err() == nil:
		s.tally.failed.Add(1)
		s.opts.Logger.Debug("metadata request failed", "peer", p, "error", err)
	}
}

func (s *Service) request(ctx context.Context, p peer.ID) (theirs info, conn network.Conn, err error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "metadata is for connected peers"), timeout)
	defer cancel()
	st, err := s.host.NewStream(ctx, p, Protocol)
	if err != nil {
		return info{}, nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = st.Reset() })()
	if err = s.write(st); err == nil {
		theirs, err = read(st)
	}
	if err != nil {
		_ = st.Reset()
		return info{}, nil, err
	}
	_ = st.Close()
	return theirs, st.Conn(), nil
}

func (s *Service) answer(ctx context.Context, st network.Stream) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = st.Reset() })()
	theirs, err := read(st)
	if err != nil {
		s.tally.refused.Add(1)
		s.opts.Logger.Debug("metadata request refused", "peer", st.Conn().RemotePeer(), "error", err)
		_ = st.Reset()
		return
	}
	stays := s.learn(st.Conn(), theirs)
	s.tally.served.Add(1)
	if err := s.write(st); err != nil {
		_ = st.Reset()
	}
	if !stays { // closing the connection at once could lose the answer, which tells the peer why
		_ = st.CloseWrite()
		_ = st.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = st.Read(make([]byte, 1))
		_ = s.host.Network().ClosePeer(st.Conn().RemotePeer())
	}
	_ = st.Close()
}

// learn notes what a peer has told, and reports whether it may stay.
func (s *Service) learn(conn network.Conn, theirs info) (stays bool) {
	p := conn.RemotePeer()
	s.opts.Logger.Debug("peer has named its cluster", "peer", p, "cluster", theirs.cluster, "shards", theirs.shards)
	s.mu.Lock()
	defer s.mu.Unlock()
	if theirs.cluster == uint64(s.opts.Cluster) {
		s.foreign.Remove(p)
		if s.host.Network().Connectedness(p) == network.Connected { // else forget may have run already
			s.shards[p] = theirs.shards
		}
		return true
	}
	if last, _ := s.foreign.Peek(p); last == conn.ID() { // the exchange in the other direction was faster
		return false
	}
	s.foreign.Add(p, conn.ID())
	s.tally.dropped.Add(1)
	if n := s.warning.Due(); n > 0 {
		s.opts.Logger.Warn("peer of another cluster dropped", "peer", p, "address", conn.RemoteMultiaddr().String(),
			"cluster", theirs.cluster, "own_cluster", s.opts.Cluster, "connections", n)
	}
	return false
}

func (s *Service) forget(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.host.Network().Connectedness(p) != network.Connected {
		delete(s.shards, p)
	}
}

func (s *Service) write(w io.Writer) error {
	data, _ := info{cluster: uint64(s.opts.Cluster), shards: s.opts.Shards()}.encode()
	return wire.WriteFrame(w, data)
}

func read(r io.Reader) (info, error) {
	data, err := wire.ReadFrame(bufio.NewReader(r), maxRead)
	if err != nil {
		return info{}, err
	}
	return decode(data)
}
