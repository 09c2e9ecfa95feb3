package confirm

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/p2p"
)

const (
	rest       = 3 * time.Second        // for which a peer is not asked after a failure, or ten times as long as that took
	reachFresh = 100 * time.Millisecond // for which it is remembered that a topic has a confirming peer

	remedy = "Name a peer with an archive and store-sync in node.Options.Peers or ConfirmPeers, " +
		"or set delivery.Options.FireAndForget to complete messages when they are published"
)

// A Client asks the peers whose archives store for the consumers. It is safe for concurrent use.
type Client struct {
	host        host.Host
	protocol    protocol.ID
	ids         []peer.ID
	subscribers func(topic string) []peer.ID

	mu       sync.Mutex
	failures map[peer.ID]peerFailure
	reached  map[string]time.Time // when Reachable last returned nil for a topic
}

type peerFailure struct {
	err   error
	until time.Time
}

// NewClient returns a Client that asks the peers with these ids, in this order. subscribers returns the
// peers that have joined a topic.
func NewClient(h host.Host, hash message.Algorithm, ids []peer.ID, subscribers func(topic string) []peer.ID) *Client {
	return &Client{
		host: h, protocol: Protocol(hash), ids: ids, subscribers: subscribers,
		failures: make(map[peer.ID]peerFailure), reached: make(map[string]time.Time),
	}
}

// Names reports whether p is one of the peers that c asks.
func (c *Client) Names(p peer.ID) bool { return slices.Contains(c.ids, p) }

// usable returns nil if a peer can be asked now, and else why not.
func (c *Client) usable(p peer.ID) error {
	if c.host.Network().Connectedness(p) != network.Connected {
		return errors.New("is not connected")
	}
	if spoken, _ := c.host.Peerstore().SupportsProtocols(p, c.protocol, p2p.ID); len(spoken) == 0 {
		return errors.New("has no archive with store-sync")
	} else if !slices.Contains(spoken, c.protocol) {
		return errors.New("has another message hash, or is of an earlier release and confirms only by store-sync, which takes about a minute")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.failures[p]; time.Now().Before(f.until) {
		return fmt.Errorf("does not confirm: %w", f.err)
	}
	return nil
}

// Reachable returns nil if a peer can confirm messages on a topic, and else why none can. It is called
// for each published message.
func (c *Client) Reachable(topic string) error {
	if len(c.ids) == 0 {
		return errors.New("no peer is named to confirm messages. " + remedy)
	}
	c.mu.Lock()
	fresh := time.Since(c.reached[topic]) < reachFresh
	c.mu.Unlock()
	if fresh {
		return nil
	}
	var why []string
	for _, p := range c.ids {
		err := c.usable(p)
		if err == nil && !slices.Contains(c.subscribers(topic), p) {
			err = fmt.Errorf("has not joined topic %q", topic)
		}
		if err == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.reached[topic] = time.Now()
			return nil
		}
		why = append(why, fmt.Sprintf("peer %v %v", p, err))
	}
	const shown = 3
	if len(why) > shown {
		why = append(why[:shown], fmt.Sprintf("and %d more", len(why)-shown))
	}
	return fmt.Errorf("%s. %s", strings.Join(why, "; "), remedy)
}

// Held reports which of the messages a peer has stored.
func (c *Client) Held(ctx context.Context, keys []message.Key) ([]bool, error) {
	return c.each(ctx, len(keys), requestHeld, maxAsked, func(w *bufio.Writer, i int) error {
		_, err := w.Write(appendKey(w.AvailableBuffer(), keys[i]))
		return err
	})
}

// Resend hands messages to the peers, and reports which of them one has stored.
func (c *Client) Resend(ctx context.Context, envs []*message.Envelope) ([]bool, error) {
	return c.each(ctx, len(envs), requestStore, maxResent, func(w *bufio.Writer, i int) error {
		return errors.Join(writeField(w, []byte(envs[i].Topic())), writeField(w, envs[i].Bytes()))
	})
}

// each makes requests about count messages to one peer after the other, until all are stored. A refusal
// goes before other errors, since it concerns only some messages.
func (c *Client) each(ctx context.Context, count int, kind byte, most int, write func(*bufio.Writer, int) error) ([]bool, error) {
	stored := make([]bool, count)
	var refusal, failure error
	for _, p := range c.ids {
		var left []int
		for i, s := range stored {
			if !s {
				left = append(left, i)
			}
		}
		if len(left) == 0 || c.usable(p) != nil {
			continue
		}
		for page := range slices.Chunk(left, most) {
			began := time.Now()
			answers, text, err := c.request(ctx, p, kind, page, write)
			if err != nil {
				c.mu.Lock()
				c.failures[p] = peerFailure{err, time.Now().Add(max(rest, min(10*time.Since(began), time.Minute)))}
				c.mu.Unlock()
				failure = fmt.Errorf("peer %v does not confirm: %w", p, err)
				break
			}
			for j, i := range page {
				stored[i] = answers[j]
			}
			if text != "" && refusal == nil {
				refusal = fmt.Errorf("peer %v has %w a message: %s", p, delivery.ErrRefused, text)
			}
		}
	}
	if !slices.Contains(stored, false) {
		return stored, nil
	}
	return stored, cmp.Or(refusal, failure)
}

func (c *Client) request(ctx context.Context, p peer.ID, kind byte, page []int, write func(*bufio.Writer, int) error) ([]bool, string, error) {
	opening, cancel := context.WithTimeout(network.WithNoDial(ctx, "confirmation"), step)
	defer cancel()
	stream, err := c.host.NewStream(opening, p, c.protocol)
	if err != nil {
		return nil, "", err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
	// A peer with a low PeerRate reads the messages from its buffers long after they were written.
	patience := step
	if kind == requestStore {
		patience += step
	}
	_ = stream.SetDeadline(time.Now().Add(patience))
	w := bufio.NewWriter(stream)
	_, _ = w.Write(binary.AppendUvarint([]byte{kind}, uint64(len(page)))) // Flush returns its error
	for _, i := range page {
		if err := write(w, i); err != nil {
			return nil, "", err
		}
		if kind == requestStore {
			_ = stream.SetDeadline(time.Now().Add(patience))
		}
	}
	if err := w.Flush(); err != nil {
		return nil, "", err
	}
	return readAnswer(stream, len(page))
}
