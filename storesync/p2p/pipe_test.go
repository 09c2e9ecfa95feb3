package p2p

import (
	"net"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

// duplexPipe is one end of a stream in memory.
type duplexPipe = net.Conn

// pipe returns a stream without a buffer: a write lasts until the peer has read it.
func pipe() (near, far duplexPipe) { return net.Pipe() }

// pipeOver returns a stream over l that buffers writes, as libp2p's streams do.
func pipeOver(l slowlink.Link) (near, far duplexPipe) {
	return slowlink.Pipe(slowlink.NewLine(l), slowlink.NewLine(l), nil, nil)
}

// pipeSyncer returns a Syncer without a host. Tests do not call its Run, but run its sessions over pipes.
func pipeSyncer(t testing.TB, s *memStore, o Options) *Syncer {
	t.Helper()
	if o.Settle == 0 {
		o.Settle = time.Nanosecond
	}
	if o.Range == 0 {
		o.Range = 100 * 365 * 24 * time.Hour
	}
	o = o.withDefaults()
	syncer := &Syncer{store: s.store(), opts: o, ledger: newLedger(o), inFlightLimit: newInFlightLimit(o), roster: newRoster(o), arrivals: newArrivals(o)}
	syncer.helloTimeout = defaults.StepTime // a busy machine can pause for longer than idleTimeout
	s.syncer = syncer
	return syncer
}
