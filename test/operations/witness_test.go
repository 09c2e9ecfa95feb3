package operations

import (
	"context"
	"sync"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// A witness records the messages that a node receives between a start and a stop.
type witness struct {
	window time.Duration

	mu        sync.Mutex
	gossiped  hashes // messages that came from a peer by gossip
	delivered hashes // messages delivered to the application
	repeated  int    // deliveries of a message that was delivered before
	late      int    // messages that were older than window when they arrived
}

func newWitness(window time.Duration) *witness {
	return &witness{window: window, gossiped: hashes{}, delivered: hashes{}}
}

// validate is a validator that accepts everything. Unlike the application, it sees the copy that
// gossip brings even if sync was faster.
func (w *witness) validate(_ context.Context, env *message.Envelope) error {
	key, err := env.Key(counters.Site{})
	arrival := env.Arrival()
	if err != nil || arrival.At == 0 {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if arrival.From != "" {
		w.gossiped[key.Hash] = true
	}
	if time.Duration(arrival.At-key.Timestamp) > w.window {
		w.late++
	}
	return nil
}

// deliver is the relay stage that stands in for the application.
func (w *witness) deliver(_ context.Context, env *message.Envelope) error {
	hash, err := env.Hash(counters.Site{})
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.delivered[hash] {
		w.repeated++
	}
	w.delivered[hash] = true
	return err
}

// missing counts the messages that gossip has not brought.
func (w *witness) missing(sent []message.Hash) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range sent {
		if !w.gossiped[h] {
			n++
		}
	}
	return n
}
