package node

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// clockProtocol tells a peer the time. The side that accepts a stream writes Unix nanoseconds, as
// 8 bytes, signed and big-endian, and closes it.
const clockProtocol protocol.ID = "/msgpath/clock/1.0.0"

const (
	clockTimeout = 3 * time.Second // of a stream
	clockSample  = 16              // peers asked at once
)

// tellTime is the handler of clockProtocol.
func (w *clockWatch) tellTime(s network.Stream) {
	_ = s.SetDeadline(time.Now().Add(clockTimeout))
	if err := binary.Write(s, binary.BigEndian, w.peerTime().UnixNano()); err != nil {
		_ = s.Reset()
		return
	}
	_ = s.Close()
}

// askClocks returns how far a clock is ahead of each peer's in a random sample. Peers that do not
// answer are left out.
func askClocks(ctx context.Context, h host.Host, now func() time.Time) (ahead []time.Duration) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "only neighbours tell the time"), clockTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, p := range clockPeers(h) {
		asking.Go(func() {
			if d, err := askClock(ctx, h, p, now); err == nil {
				mu.Lock()
				defer mu.Unlock()
				ahead = append(ahead, d)
			}
		})
	}
	asking.Wait()
	return ahead
}

// clockPeers samples the connected peers, and prefers those known to speak clockProtocol. The
// others are tried too, since identify may have missed it.
func clockPeers(h host.Host) []peer.ID {
	peers := h.Network().Peers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	var known, others []peer.ID
	for _, p := range peers {
		if id, _ := h.Peerstore().FirstSupportedProtocol(p, clockProtocol); id != "" {
			known = append(known, p)
		} else {
			others = append(others, p)
		}
	}
	return slices.Concat(known, others)[:min(len(peers), clockSample)]
}

// askClock returns how far a clock is at least ahead of a peer's, or behind it if negative. The peer
// read its own at some moment during the exchange, so a slow answer is no evidence.
func askClock(ctx context.Context, h host.Host, p peer.ID, now func() time.Time) (time.Duration, error) {
	asked := now()
	s, err := h.NewStream(ctx, p, clockProtocol)
	if err != nil {
		return 0, err
	}
	defer func() { _ = s.Reset() }()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	var nanoseconds int64
	if err := binary.Read(s, binary.BigEndian, &nanoseconds); err != nil {
		return 0, err
	}
	theirs := time.Unix(0, nanoseconds)
	if theirs.Before(asked) {
		return asked.Sub(theirs), nil
	}
	return min(now().Sub(theirs), 0), nil
}
