package bench

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/msgpath/msgpath/message"
)

// A hang simulates hung nodes in a mesh. The nodes from firstNode on work normally during the warm-up. While the
// measured messages are sent, their validators block, so they stay connected but neither forward nor announce
// messages. The nodes catch up once release is called.
type hang struct {
	firstNode        int // index of the first node that hangs
	measuredMessages int // messages with a lower number are measured; the others are the warm-up

	gate       sync.RWMutex // validate blocks while gate is write-locked
	gateLocked bool
	pending    atomic.Int64 // deliveries that the hung nodes have yet to make
}

// delays reports whether node gets the message with this number only after release. A nil hang delays nothing.
func (h *hang) delays(node, number int) bool {
	return h != nil && node >= h.firstNode && number < h.measuredMessages
}

// validate is the validator of the hung nodes. It accepts every message, but blocks from addPending until release.
func (h *hang) validate(context.Context, *message.Envelope) error {
	h.gate.RLock()
	defer h.gate.RUnlock()
	return nil
}

// addPending increments h.pending, and blocks the hung nodes unless they are blocked already.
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
