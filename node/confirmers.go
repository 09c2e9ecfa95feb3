package node

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/p2p"
)

const (
	confirmRest = 3 * time.Second        // for which a peer is not asked after a failure, or ten times as long as that took
	reachFresh  = 100 * time.Millisecond // for which it is remembered that a topic has a confirming peer

	confirmRemedy = "Name a peer with an archive and store-sync in node.Options.Peers or ConfirmPeers, " +
		"or set delivery.Options.FireAndForget to complete messages when they are published"
)

// confirmers are the peers whose archives store for the consumers. It is safe for concurrent use.
type confirmers struct {
	node   *Node
	ids    []peer.ID
	logger *slog.Logger // as it was given, which may be nil

	mu       sync.Mutex
	failures map[peer.ID]confirmFailure
	reached  map[string]time.Time // when reachable last returned nil for a topic
}

type confirmFailure struct {
	err   error
	until time.Time
}

// newConfirmers takes options that Validate has passed.
func newConfirmers(n *Node, o Options) *confirmers {
	c := &confirmers{node: n, logger: o.Logger, failures: make(map[peer.ID]confirmFailure), reached: make(map[string]time.Time)}
	named := o.ConfirmPeers
	if len(named) == 0 {
		named = o.Peers
	}
	for _, name := range named {
		if id, err := parsePeerID(name); err == nil && !c.names(id) {
			c.ids = append(c.ids, id)
		}
	}
	return c
}

func (c *confirmers) names(p peer.ID) bool { return slices.Contains(c.ids, p) }

func (c *confirmers) transport() delivery.Transport {
	return delivery.Transport{
		Confirms: c.node.archive != nil || len(c.node.options.ConfirmPeers) > 0, Logger: c.logger,
		Reachable: c.reachable, Held: c.held, Resend: c.resend,
	}
}

// usable returns nil if a peer can be asked now, and else why not.
func (c *confirmers) usable(p peer.ID) error {
	h := c.node.host
	if h.Network().Connectedness(p) != network.Connected {
		return errors.New("is not connected")
	}
	own := confirmProtocol(c.node.options.Relay.Hash)
	if spoken, _ := h.Peerstore().SupportsProtocols(p, own, p2p.ID); len(spoken) == 0 {
		return errors.New("has no archive with store-sync")
	} else if !slices.Contains(spoken, own) {
		return errors.New("has another message hash, or is of an earlier release and confirms only by store-sync, which takes about a minute")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.failures[p]; time.Now().Before(f.until) {
		return fmt.Errorf("does not confirm: %w", f.err)
	}
	return nil
}

// reachable is called for each published message.
func (c *confirmers) reachable(topic string) error {
	if len(c.ids) == 0 {
		return errors.New("no peer is named to confirm messages. " + confirmRemedy)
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
		if err == nil && !slices.Contains(c.node.relay.Peers(topic), p) {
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
	return fmt.Errorf("%s. %s", strings.Join(why, "; "), confirmRemedy)
}

func (c *confirmers) held(ctx context.Context, keys []message.Key) ([]bool, error) {
	return c.each(ctx, len(keys), requestHeld, maxAsked, func(w *bufio.Writer, i int) error {
		_, err := w.Write(appendKey(w.AvailableBuffer(), keys[i]))
		return err
	})
}

func (c *confirmers) resend(ctx context.Context, envs []*message.Envelope) ([]bool, error) {
	return c.each(ctx, len(envs), requestStore, maxResent, func(w *bufio.Writer, i int) error {
		return errors.Join(writeField(w, []byte(envs[i].Topic())), writeField(w, envs[i].Bytes()))
	})
}

// each makes requests about count messages to one peer after the other, until all are stored. A refusal
// goes before other errors, since it concerns only some messages.
func (c *confirmers) each(ctx context.Context, count int, kind byte, most int, write func(*bufio.Writer, int) error) ([]bool, error) {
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
				c.failures[p] = confirmFailure{err, time.Now().Add(max(confirmRest, min(10*time.Since(began), time.Minute)))}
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

func (c *confirmers) request(ctx context.Context, p peer.ID, kind byte, page []int, write func(*bufio.Writer, int) error) ([]bool, string, error) {
	opening, cancel := context.WithTimeout(network.WithNoDial(ctx, "confirmation"), confirmStep)
	defer cancel()
	stream, err := c.node.host.NewStream(opening, p, confirmProtocol(c.node.options.Relay.Hash))
	if err != nil {
		return nil, "", err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
	// A peer with a low PeerRate reads the messages from its buffers long after they were written.
	patience := confirmStep
	if kind == requestStore {
		patience += confirmStep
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
