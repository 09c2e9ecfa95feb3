package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/internal/process/watchdog"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
)

// maxLightPeers is the maximum number of light peers in a run.
const maxLightPeers = 100

// A lightPeer is a client of Waku's filter protocol, with its own libp2p host. It subscribes to the receiving node,
// which pushes each message to it. Package counters does not count the peer's work, which is the same whichever
// relay.Path that node runs.
type lightPeer struct {
	host     host.Host
	client   *filter.Client
	stop     func() error          // may be called more than once
	pushed   atomic.Int64          // number of unaltered messages received
	firstErr atomic.Pointer[error] // first error from reading or checking a push
}

// startLightPeer starts a light peer and subscribes it to each content topic. trackerIndex is the peer's node
// index in the target's deliveryTracker.
func (t *nodesTarget) startLightPeer(ctx context.Context, trackerIndex int) (l *lightPeer, err error) {
	base := t.options.commonOptions(nil)
	base.Listen = nil
	l = new(lightPeer)
	if l.host, err = libp2p.New(node.HostOptions(base)...); err != nil {
		return nil, fmt.Errorf("bench: start light client: %w", err)
	}
	format := message.Format{Decoder: message.Aliasing, Limits: base.Relay.Limits}
	handle := func(_ peer.ID, env *message.Envelope) {
		number, err := t.batch.Load().identifyUnaltered(env, t.topics)
		if err != nil {
			l.fail(err)
			return
		}
		l.pushed.Add(1)
		t.recordArrival(trackerIndex, Delivery{Index: number, At: time.Now()})
	}
	l.client, err = filter.NewClient(l.host, filter.ClientOptions{Format: format, Handle: handle})
	if err != nil {
		return nil, errors.Join(err, l.host.Close())
	}
	ended := make(chan error, 1)
	go func() { ended <- l.client.Run(context.WithoutCancel(ctx)) }()
	l.stop = sync.OnceValue(func() error {
		watchdog.Begin() // detects a deadlock while stopping
		defer watchdog.End()
		l.client.Close()
		return errors.Join(<-ended, l.host.Close())
	})
	<-l.client.Ready()
	if t.options.lightPeersReuseBuffer {
		l.host.SetStreamHandler(filter.PushProtocol, func(s network.Stream) {
			defer s.Close()
			if err := readInPlace(s, func(topic string, data []byte) { handle("", message.Wrap(counters.Set{}, format, topic, data)) }); err != nil {
				l.fail(err)
			}
		})
	}

	server := t.receiver.AddrInfo()
	err = l.host.Connect(ctx, server)
	for _, topic := range t.topics {
		for contentTopics := range slices.Chunk(t.contentTopics, filter.MaxContentTopics) {
			if err == nil {
				err = l.client.Subscribe(ctx, server.ID, topic, contentTopics...)
			}
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start light client: %w", err), l.stop())
	}
	return l, nil
}

func (l *lightPeer) fail(err error) { l.firstErr.CompareAndSwap(nil, &err) }

// readInPlace reads filter pushes from s until the stream ends, and calls handle for each. It reuses one buffer for all
// pushes. A real client cannot do that, because its application keeps the messages.
func readInPlace(s io.Reader, handle func(topic string, data []byte)) error {
	const fieldMessage, fieldTopic = 1, 2
	const maxPushBytes = 2 * message.DefaultMaxSize
	var frame []byte
	for r := bufio.NewReader(s); ; {
		size, err := binary.ReadUvarint(r)
		if err != nil {
			return nil // if a push was lost, lightPeer.verify finds that the count is too low
		}
		if size > maxPushBytes {
			return fmt.Errorf("bench: a push has %d bytes", size)
		}
		frame = slices.Grow(frame[:0], int(size))[:size]
		if _, err := io.ReadFull(r, frame); err != nil {
			return fmt.Errorf("bench: read push: %w", err)
		}
		var topic, data []byte
		if err := wire.Scan(frame, func(f wire.Field) error {
			if f.IsBytes(fieldMessage) {
				data = f.Bytes
			} else if f.IsBytes(fieldTopic) {
				topic = f.Bytes
			}
			return nil
		}); err != nil {
			return fmt.Errorf("bench: read push: %w", err)
		}
		handle(string(topic), data) //msgpath:uncounted copies the topic, not a payload
	}
}

// identifyUnaltered returns the number of the message in env, or an error if any field that the message hash covers
// differs from what was published. It compares the fields instead of hashing them, because it runs during the
// measurement and comparing is faster.
func (b *batch) identifyUnaltered(env *message.Envelope, topics []string) (int, error) {
	number, err := b.identify(env)
	if err != nil {
		return 0, err
	}
	m, err := env.Message(siteApp) // siteApp labels a decode for package counters, but identify has decoded env already
	if err != nil {
		return 0, err
	}
	want := b.message(number)
	hasSameTopics := env.Topic() == *topicOf(topics, number) && m.GetContentTopic() == want.GetContentTopic()
	hasSameBytes := bytes.Equal(m.GetPayload(), want.GetPayload()) && bytes.Equal(m.GetMeta(), want.GetMeta())
	if !hasSameTopics || !hasSameBytes || m.GetTimestamp() != want.GetTimestamp() {
		return 0, fmt.Errorf("bench: message %d was altered on its way to a light client", number)
	}
	return number, nil
}

// verify checks that the peer received exactly n pushes, each with a published message.
func (l *lightPeer) verify(n int) error {
	if err := l.firstErr.Load(); err != nil {
		return fmt.Errorf("%w", *err)
	}
	stats := l.client.Stats()
	if pushed := int(l.pushed.Load()); pushed != n || stats != (filter.ClientStats{Delivered: stats.Delivered}) {
		return fmt.Errorf("a light client was pushed %d of %d messages, and has %+v", pushed, n, stats)
	}
	return nil
}
