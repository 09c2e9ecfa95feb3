package node

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	"github.com/multiformats/go-multiaddr"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay"
)

// Addresses that many peers share, as behind a NAT. Loopback is exempt from the limits per address, so the tests pass
// these to the resource manager as a listener would, and open no socket to them.
const (
	natV4 = "/ip4/192.0.2.1/tcp/4000"
	natV6 = "/ip6/2001:db8::1/tcp/4000"
)

// admit asks for n inbound connections from an address, and returns those that are admitted.
func admit(t *testing.T, m network.ResourceManager, address string, n int) (scopes []network.ConnManagementScope) {
	t.Helper()
	for range n {
		// Reserve no file descriptor, as with QUIC, because the limit on descriptors depends on the machine.
		if s, err := m.OpenConnection(network.DirInbound, false, multiaddr.StringCast(address)); err == nil {
			t.Cleanup(s.Done)
			scopes = append(scopes, s)
		}
	}
	return scopes
}

// managerOf returns the resource manager that the libp2p options configure.
func managerOf(t *testing.T, options []libp2p.Option) network.ResourceManager {
	t.Helper()
	var c libp2p.Config
	if err := c.Apply(options...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.ResourceManager.Close() })
	return c.ResourceManager
}

func TestConnsPerIP(t *testing.T) {
	for option, want := range map[int]int{0: DefaultConnsPerIP, 1: 1, 3000: 3000} {
		options := HostOptions(Options{ConnsPerIP: option, MaxConns: 4000}) // reused: each use must get fresh limits
		for _, address := range []string{natV4, natV4, natV6} {
			if got := len(admit(t, managerOf(t, options), address, want+1)); got != want {
				t.Errorf("ConnsPerIP %d: admitted %d from %s, want %d", option, got, address, want)
			}
		}
	}
}

func TestWhatCountsAsOneAddress(t *testing.T) {
	m := managerOf(t, HostOptions(Options{ConnsPerIP: 2}))
	for _, c := range []struct {
		ip   string
		want int
	}{
		{"ip4/192.0.2.1", 2},
		{"ip4/192.0.2.2", 2},
		{"ip6/2001:db8::1", 2},
		{"ip6/2001:db8:0:ff::1", 0},  // the same /56
		{"ip6/2001:db8:0:100::1", 2}, // the same /48
		{"ip6/2001:db8:0:200::1", 0},
		{"ip6/2001:db8:1::1", 2},
	} {
		if got := len(admit(t, m, "/"+c.ip+"/tcp/1", 3)); got != c.want {
			t.Errorf("admitted %d from %s, want %d", got, c.ip, c.want)
		}
	}
	for _, address := range []string{"/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/1"} {
		if got := len(admit(t, m, address, 100)); got != 100 {
			t.Errorf("admitted %d of 100 from %s", got, address)
		}
	}
}

// All peers behind one IP address can connect and immediately reconnect. The next reconnect works after 40 s.
func TestConnectionRate(t *testing.T) {
	const n = 200
	for _, address := range []string{natV4, natV6} {
		synctest.Test(t, func(t *testing.T) {
			m := managerOf(t, HostOptions(Options{ConnsPerIP: n}))
			for i, c := range []struct {
				after time.Duration
				want  int
			}{{0, n}, {0, n}, {0, 0}, {40 * time.Second, n}} {
				time.Sleep(c.after)
				scopes := admit(t, m, address, n)
				if len(scopes) != c.want {
					t.Errorf("%s, round %d: admitted %d, want %d", address, i, len(scopes), c.want)
				}
				for _, s := range scopes {
					s.Done()
				}
			}
		})
	}
}

// If MaxConns peers connect at once, no other resource limit stops them between the handshake and gossipsub.
func TestResourceLimitsAllowMaxConns(t *testing.T) {
	const n = 5000 // more than go-libp2p allows on any likely machine
	m := managerOf(t, HostOptions(Options{ConnsPerIP: n, MaxConns: n}))
	check := func(what string, i int, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s of peer %d: %v", what, i, err)
		}
	}
	conns := admit(t, m, natV4, n)
	if len(conns) != n {
		t.Fatalf("%d of %d handshakes at once", len(conns), n)
	}
	protocols := []protocol.ID{identify.ID, identify.ID, relay.ProtocolWaku, relay.ProtocolWaku}
	var streams []network.StreamManagementScope
	for i, conn := range conns {
		p := peer.ID(fmt.Sprint(i))
		check("connection", i, conn.SetPeer(p))
		for _, dir := range []network.Direction{network.DirInbound, network.DirOutbound, network.DirInbound, network.DirOutbound} {
			s, err := m.OpenStream(p, dir)
			check("stream", i, err)
			check("window", i, conn.PeerScope().ReserveMemory(MinMuxerWindow, network.ReservationPriorityAlways))
			streams = append(streams, s)
		}
	}
	for i, s := range streams {
		id := protocols[i%len(protocols)]
		check("protocol", i/len(protocols), s.SetProtocol(id))
		if id == identify.ID {
			check("service", i/len(protocols), s.SetService(identify.ServiceName))
		}
	}
	_, err := m.OpenConnection(network.DirOutbound, false, multiaddr.StringCast(natV6))
	check("dial of a full node", n, err)
}

// A builtinStream describes what go-libp2p asks of the resource manager for a stream of one of its own services.
type builtinStream struct {
	direction network.Direction
	protocol  protocol.ID
	service   string
	memory    int // reserved bytes
}

var (
	inboundPing      = builtinStream{network.DirInbound, ping.ID, ping.ServiceName, ping.PingSize}
	inboundPush      = builtinStream{network.DirInbound, identify.IDPush, identify.ServiceName, 8 << 10}
	inboundIdentify  = builtinStream{network.DirInbound, identify.ID, identify.ServiceName, 0}
	outboundIdentify = builtinStream{network.DirOutbound, identify.ID, identify.ServiceName, 8 << 10}
)

// open opens such a stream with p, and leaves it open.
func (b builtinStream) open(m network.ResourceManager, p peer.ID) error {
	s, err := m.OpenStream(p, b.direction)
	if err != nil {
		return err
	}
	if err := s.SetProtocol(b.protocol); err != nil {
		return err
	}
	if err := s.SetService(b.service); err != nil {
		return err
	}
	return s.ReserveMemory(b.memory, network.ReservationPriorityAlways)
}

// After a stall, the pings and identify messages of all peers arrive together. js-waku hangs up if a ping is refused.
func TestAllPeersMayPingAndIdentifyAtOnce(t *testing.T) {
	const peers = 5000 // more than go-libp2p allows on any likely machine

	m := managerOf(t, HostOptions(Options{MaxConns: peers / 2})) // MaxConns applies to each direction
	for i := range peers {
		for _, s := range []builtinStream{inboundPing, inboundPush, inboundIdentify, outboundIdentify} {
			if err := s.open(m, peer.ID(fmt.Sprint(i))); err != nil {
				t.Fatalf("%s stream of %s with peer %d: %v", s.direction, s.protocol, i, err)
			}
		}
	}
}

// One peer must not be able to use up the streams that all peers share.
func TestOnePeerHasFewPingAndIdentifyStreams(t *testing.T) {
	for s, want := range map[builtinStream]int{inboundPing: 2, inboundPush: 16, inboundIdentify: 16} {
		m := managerOf(t, HostOptions(Options{MaxConns: DefaultMaxConns}))
		opened := 0
		for opened <= want && s.open(m, "greedy") == nil {
			opened++
		}
		if opened != want {
			t.Errorf("%s: one peer opened %d streams, want %d", s.protocol, opened, want)
		}
		if err := s.open(m, "other"); err != nil {
			t.Errorf("%s: stream of another peer: %v", s.protocol, err)
		}
	}
}

// Each protocol that a node answers must allow a stream for every peer. This test fails if the host gains a protocol
// that has a lower limit of its own in go-libp2p, and is missing from builtinServices.
func TestEveryProtocolAllowsMaxConns(t *testing.T) {
	native := withDelivery(newShop(t))
	native.Filter = new(filter.Options)
	waku := wakuNodeOptions()
	waku.Archive = "memory"
	waku.Sync = true
	for name, o := range map[string]Options{"msgpath": native, "waku": waku} {
		t.Run(name, func(t *testing.T) {
			o.MaxConns = MaxConnLimit // more than go-libp2p allows on any machine
			h := run(t, o).host
			for _, id := range h.Mux().Protocols() {
				err := h.Network().ResourceManager().ViewProtocol(id, func(s network.ProtocolScope) error {
					limit := s.(rcmgr.ResourceScopeLimiter).Limit()
					if got := limit.GetStreamLimit(network.DirInbound); got < o.MaxConns {
						t.Errorf("%s allows %d inbound streams, want at least %d", id, got, o.MaxConns)
					}
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestQUICRetryThresholdScalesWithConnsPerIP(t *testing.T) {
	m := managerOf(t, HostOptions(Options{ConnsPerIP: DefaultConnsPerIP}))
	for i := range DefaultConnsPerIP / 2 {
		if m.VerifySourceAddress(&net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4000 + i}) {
			t.Fatalf("handshake %d needs a Retry", i)
		}
	}
}

func TestHealthyConnectionsAreNotTrimmed(t *testing.T) {
	if m := run(t, Options{}).host.ConnManager(); m != (connmgr.NullConnMgr{}) {
		t.Errorf("connection manager %T", m)
	}
}

func TestRefusalsAreVisible(t *testing.T) {
	log := make(p2ptest.Log, 1000)
	n := run(t, Options{ConnsPerIP: 2, MaxConns: 3, Logger: slog.New(log)})
	log.Await(t, "node is ready")
	m := n.host.Network().ResourceManager()
	expectLogged := func(what string, want ...string) {
		t.Helper()
		if len(log) != 1 {
			t.Fatalf("%s: %d lines in the log, want 1", what, len(log))
		}
		var line string
		(<-log).Attrs(func(a slog.Attr) bool { line += a.String() + " "; return true })
		for _, w := range want {
			if !strings.Contains(line, w) {
				t.Errorf("%s: no %q in %q", what, w, line)
			}
		}
	}

	admit(t, m, natV4, 7)
	expectLogged("per address", "address="+natV4, "limit=ip ", "--conns-per-ip")
	admit(t, m, natV4, 100) // the rate limit allows a burst of 16
	expectLogged("rate", "address="+natV4, "limit=ip_rate", "--conns-per-ip")
	admit(t, m, natV6, 2)
	expectLogged("total", "address="+natV6, "limit=total", "--max-conns")
	for range 1 << 20 {
		if _, err := m.OpenStream("greedy", network.DirInbound); err != nil {
			break
		}
	}
	expectLogged("streams", "resource=stream")
	_ = m.ViewSystem(func(s network.ResourceScope) error { return s.ReserveMemory(1<<50, network.ReservationPriorityAlways) })
	expectLogged("memory", "resource=memory")
	_, _ = m.OpenConnection(network.DirOutbound, false, multiaddr.StringCast(natV6))
	_, _ = m.OpenConnection(network.DirOutbound, false, multiaddr.StringCast(natV6))

	for _, text := range []string{
		`msgpath_connections_refused_total{direction="in",limit="total"} 1`,
		`msgpath_connections_refused_total{direction="out",limit="ip"} 1`,
		`msgpath_resources_refused_total{resource="stream"} 1`,
		`msgpath_resources_refused_total{resource="memory"} 1`,
	} {
		expect(t, n.Node, "/metrics", http.StatusOK, text+"\n")
	}
	if ip, rate := n.refusals.perIP.inbound.Load(), n.refusals.ipRate.inbound.Load(); ip < 14 || rate == 0 || ip+rate != 105 {
		t.Errorf("%d refused per address and %d by its rate, want 105 together", ip, rate)
	}
}

// MaxConns applies to loopback too.
func TestMaxConns(t *testing.T) {
	hub := run(t, Options{Listen: []string{loopback}, MaxConns: 1})
	if err := run(t, Options{}).Connect(p2ptest.Deadline(t), hub.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	if err := run(t, Options{}).Connect(p2ptest.Deadline(t), hub.AddrInfo()); err == nil {
		t.Error("a second peer has connected")
	}
	expect(t, hub.Node, "/metrics", http.StatusOK, `msgpath_connections_refused_total{direction="in",limit="total"} 1`+"\n")
}

func TestHostOptionsLeaveNothingRunning(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	if _, err := libp2p.New(HostOptions(Options{ConnsPerIP: 20, Listen: []string{"nonsense"}})...); err == nil {
		t.Fatal("a host listens on nonsense")
	}
	h, err := libp2p.New(HostOptions(Options{ConnsPerIP: 20})...)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(admit(t, h.Network().ResourceManager(), natV4, 20)); got != 20 {
		t.Errorf("admitted %d of 20", got)
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
}

func TestHostOptionsTakeTheCallersManager(t *testing.T) {
	own := new(network.NullResourceManager)
	option, ours := []libp2p.Option{libp2p.ResourceManager(own)}, HostOptions(Options{})
	for _, options := range [][]libp2p.Option{slices.Concat(option, ours), slices.Concat(ours, option)} {
		if got := managerOf(t, options); got != own {
			t.Errorf("resource manager %T", got)
		}
	}
}

func TestNodeAdmitsPeersOfOneAddress(t *testing.T) {
	h, err := newHost(Options{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if got := len(admit(t, h.Network().ResourceManager(), natV4, DefaultConnsPerIP+1)); got != DefaultConnsPerIP {
		t.Errorf("admitted %d, want %d", got, DefaultConnsPerIP)
	}
}

func TestConnLimitsValidate(t *testing.T) {
	err := Options{ConnsPerIP: -1, MaxConns: MaxConnLimit + 1}.Validate()
	for _, want := range []string{"ConnsPerIP -1", "MaxConns 1048577"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no word of %s in: %v", want, err)
		}
	}
}
