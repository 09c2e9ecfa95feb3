package peerio

import (
	"log/slog"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Options are the limits of a Host and what it needs of its node. Only Paced and Labelled may be zero.
type Options struct {
	ReadLimit  int // maximum size of an RPC from a peer, in bytes
	WriteLimit int // maximum size of an RPC to a peer; the caller must check RPCs with messages itself

	QueueMessages, QueueBytes int // bounds of the messages that wait for one peer

	// MaxWait is how long a message may wait for a peer. A queue's other thresholds are fractions of it.
	MaxWait time.Duration
	// MaxStall is how long a stream may accept no bytes before it is reset. Otherwise a peer that wakes up later would
	// read messages that everybody has forgotten, and forward them as new.
	MaxStall time.Duration
	// Promise is how far a link may be behind and still announce messages with IHAVE.
	Promise time.Duration
	// Paced spreads the answer to a request for many messages over time.
	Paced bool

	// Labelled is the only protocol on which messages are written with their labels.
	Labelled protocol.ID

	// Accept is called for each stream from a peer, and may refuse it.
	Accept func(network.Conn) (r Reader, ok bool)
	// Greeting returns the RPC that tells a peer what it must know of this node. A greeting begins each stream to the
	// peer, and so makes up for control that was lost with an earlier stream. One also answers each stream from the peer.
	Greeting func(to peer.ID, o Occasion) *pb.RPC
	// Count is called for each [Step] that a message takes on its way to a peer. It must not block or call the Host.
	Count func(to peer.ID, m *pb.Message, s Step)

	Logger *slog.Logger
}

// An Occasion tells Options.Greeting what the peer may have missed.
type Occasion struct {
	Since   time.Time // the messages from this time on are to be announced; never zero
	NewConn bool      // the greeting is the first on a new connection, so the peer may have restarted
}

// isDue reports whether o asks for a greeting. The zero Occasion does not.
func (o Occasion) isDue() bool { return !o.Since.IsZero() }

// A Step is what has happened to the copy of a message for one peer. A copy is Refused, or it is Queued
// and later takes one of the other steps.
type Step uint8

const (
	Refused Step = iota // the queue was full
	Queued
	Written // to the peer's stream
	Lost    // it has waited too long, its write has failed twice, its peer is unreachable, or the Host has stopped
	Left    // the peer disconnected, and its link had not stalled
)
