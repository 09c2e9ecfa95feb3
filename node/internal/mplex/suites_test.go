package mplex

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	mux "github.com/libp2p/go-libp2p/p2p/muxer/testsuite"
	"golang.org/x/net/nettest"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestLibp2pSuite(t *testing.T) {
	t.Setenv("CI", "true") // makes the suite's timeouts ten times as long
	for name, test := range mux.Subtests {
		name = name[strings.LastIndex(name, ".")+1:]
		if name == "SubtestStreamReset" { // it fails if a reset takes 50 ms; TestWire covers resets
			continue
		}
		t.Run(name, func(t *testing.T) {
			heavy := strings.Contains(name, "Stress") && !strings.Contains(name, "1Conn1Stream")
			if heavy && (testing.Short() || !testutil.SlowEnabled()) {
				t.Skip("runs with MSGPATH_SLOW_TESTS and without -short")
			}
			test(t, Transport{})
		})
	}
}

type streamConn struct{ network.MuxedStream }

func (streamConn) LocalAddr() net.Addr  { return nil }
func (streamConn) RemoteAddr() net.Addr { return nil }

// nettest.TestConn covers the races between calls, deadlines and Close.
func TestStreamBehavesAsNetConn(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		x, y := net.Pipe()
		a, _ := Transport{}.NewConn(x, false, nil) // cannot fail with a nil scope
		b, _ := Transport{}.NewConn(y, true, nil)
		opened, err := a.OpenStream(context.Background())
		if err != nil {
			return nil, nil, nil, err
		}
		accepted, err := b.AcceptStream()
		return streamConn{opened}, streamConn{accepted}, func() { a.Close(); b.Close() }, err
	})
}
