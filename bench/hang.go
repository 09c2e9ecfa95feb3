package bench

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/msgpath/msgpath/message"
)

// A hang stops the last nodes of a mesh for the measured messages, after they have taken part in the warm-up. Their
// validators block, so they stay connected and neither forward nor announce. They catch up at the end.
type hang struct {
	first    int // node
	measured int // messages, which have the numbers below

	gate sync.RWMutex
	shut bool
	owed atomic.Int64 // deliveries
}

// strikes reports whether a node gets a message only at the end. A nil hang strikes none.
func (h *hang) strikes(node, number int) bool {
	return h != nil && node >= h.first && number < h.measured
}

func (h *hang) validate(context.Context, *message.Envelope) error {
	h.gate.RLock()
	defer h.gate.RUnlock()
	return nil
}

// owe notes a delivery that must wait.
func (h *hang) owe() {
	if h.owed.Add(1); !h.shut {
		h.gate.Lock()
		h.shut = true
	}
}

// release lets the nodes go on.
func (h *hang) release() {
	if h != nil && h.shut {
		h.gate.Unlock()
		h.shut = false
	}
}

func (h *hang) over() bool { return h == nil || h.owed.Load() == 0 }
