package bench

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/msgpath/msgpath/message"
)

// A hang simulates hung nodes: the last nodes of a mesh take part in the warm-up, and stop for the measured messages.
// Their validators block, so they stay connected but neither forward nor announce. They catch up after release.
type hang struct {
	firstNode        int // the nodes from this index on hang
	measuredMessages int // the warm-up has the numbers from this on

	gate       sync.RWMutex // validate blocks while gate is write-locked
	gateLocked bool
	pending    atomic.Int64 // deliveries that the hung nodes have yet to make
}

// delays reports whether node gets the message with this number only after release. A nil hang delays nothing.
func (h *hang) delays(node, number int) bool {
	return h != nil && node >= h.firstNode && number < h.measuredMessages
}

func (h *hang) validate(context.Context, *message.Envelope) error {
	h.gate.RLock()
	defer h.gate.RUnlock()
	return nil
}

// addPending counts a delivery that must wait for release, and blocks the hung nodes.
func (h *hang) addPending() {
	h.pending.Add(1)
	if !h.gateLocked {
		h.gate.Lock()
		h.gateLocked = true
	}
}

// release unblocks the hung nodes.
func (h *hang) release() {
	if h != nil && h.gateLocked {
		h.gate.Unlock()
		h.gateLocked = false
	}
}

func (h *hang) hasCaughtUp() bool { return h == nil || h.pending.Load() == 0 }
