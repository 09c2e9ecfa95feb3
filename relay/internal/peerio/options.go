package peerio

import (
	"log/slog"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Options are the limits and callbacks of a Host. Only PaceAnswers and LabelProtocol may be zero.
type Options struct {
	ReadLimit  int // maximum size of an RPC from a peer, in bytes
	WriteLimit int // maximum size of an RPC to a peer; the caller must check RPCs with messages itself

	QueueMessages, QueueBytes int // bounds of the messages that wait for one peer

	// MaxWait is how long a message may wait in the queue for a peer. A queue's other thresholds are fractions of it.
	MaxWait time.Duration
	// MaxStall is how long writes to a stream may make no progress before the stream is reset. Without this limit, a
	// suspended peer that wakes up would read messages so old that no node recognises them as duplicates, and forward
	// them as new.
	MaxStall time.Duration
	// MaxIHaveLag is how far the queue for a peer may be behind before IHAVEs to that peer are dropped. An IHAVE
	// promises that a request for the message is answered soon.
	MaxIHaveLag time.Duration
	// PaceAnswers inserts short pauses into the answer to an IWANT for many messages.
	PaceAnswers bool

	// LabelProtocol is the only protocol on which messages are written with their seqno. Package trees uses the seqno
	// as a label that names the message's forwarding tree.
	LabelProtocol protocol.ID

	// Accept is called for each stream from a peer, and may refuse it.
	Accept func(network.Conn) (r Reader, ok bool)
	// Greeting returns the RPC that brings a peer up to date on this node, such as on its subscriptions. A greeting
	// begins each stream to the peer, and so makes up for control messages that were lost with an earlier stream. A
	// greeting is also sent when the peer opens a stream to this node.
	Greeting func(to peer.ID, o GreetingParams) *pb.RPC
	// Count is called for each [Step] that a message takes on its way to a peer. It must not block or call the Host.
	Count func(to peer.ID, m *pb.Message, s Step)

	Logger *slog.Logger
}

// GreetingParams tells Options.Greeting what the peer may have missed.
type GreetingParams struct {
	Since   time.Time // the greeting should announce (IHAVE) the messages from this time on; never zero
	NewConn bool      // the greeting is the first on a new connection, so the peer may have restarted
}

// isDue reports whether a greeting is to be sent, which it is unless o.Since is zero.
func (o GreetingParams) isDue() bool { return !o.Since.IsZero() }

// A Step is what has happened to a message on its way to one peer. The message is either Refused, or it is Queued
// and later Written, Lost or Left.
type Step uint8

const (
	Refused Step = iota // the queue was full
	Queued
	Written // to the peer's stream
	Lost    // expired, failed in two writes, or was still queued when the peer was unreachable or the Host stopped
	Left    // was still queued when the peer disconnected, and writes to the peer had not stalled
)
