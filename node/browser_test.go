package node

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/node/internal/mplex"
	"github.com/msgpath/msgpath/relay"
)

// browserHost returns a host that speaks what js-waku does: WebSocket, Noise and mplex.
func browserHost(t *testing.T, trust *tls.Config) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.DisableRelay(), libp2p.DisableMetrics(),
		libp2p.Transport(websocket.New, websocket.WithTLSClientConfig(trust)),
		libp2p.Security(noise.ID, noise.New), libp2p.Muxer(mplex.ID, mplex.Transport{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// loopbackCertificate returns the TLS configurations of a server at 127.0.0.1 and of a client that trusts it.
func loopbackCertificate() (server, client *tls.Config) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	return &tls.Config{Certificates: s.TLS.Certificates}, &tls.Config{RootCAs: roots}
}

func TestBrowserConnects(t *testing.T) {
	t.Parallel()
	certificate, trust := loopbackCertificate()
	for suffix, config := range map[string]*tls.Config{"/ws": nil, "/wss": certificate, "/tls/ws": certificate} {
		t.Run(suffix[1:], func(t *testing.T) {
			n := run(t, Options{Waku: &WakuOptions{}, Listen: []string{loopback + suffix}, TLS: config})
			ctx, browser := p2ptest.Deadline(t), browserHost(t, trust)
			if err := browser.Connect(ctx, n.AddrInfo()); err != nil {
				t.Fatal(err)
			}
			if r := <-ping.Ping(ctx, browser, n.AddrInfo().ID); r.Error != nil {
				t.Errorf("ping: %v", r.Error)
			}

			// A browser sends an Origin header, and WebSocket servers refuse a foreign one by default.
			address, err := manet.ToNetAddr(n.AddrInfo().Addrs[0][:2])
			if err != nil {
				t.Fatal(err)
			}
			scheme := "http://"
			if config != nil {
				scheme = "https://"
			}
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address.String(), nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header = http.Header{
				"Origin": {"https://app.example.org"}, "Connection": {"keep-alive, Upgrade"}, "Upgrade": {"websocket"},
				"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
			}
			response, err := (&http.Transport{TLSClientConfig: trust}).RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusSwitchingProtocols {
				t.Errorf("handshake with an Origin: %s", response.Status)
			}
		})
	}
}

func TestMplexIsTheLastResort(t *testing.T) {
	t.Parallel()
	ctx := p2ptest.Deadline(t)
	for _, security := range []string{SecurityTLS, SecurityNoise} {
		o := Options{Waku: &WakuOptions{}, Listen: []string{loopback}, Security: []string{security}}
		a, b := run(t, o), run(t, o)
		if err := a.Connect(ctx, b.AddrInfo()); err != nil {
			t.Fatal(err)
		}
		if got := connections(t, a)[0].StreamMultiplexer; got != yamux.ID {
			t.Errorf("two Waku nodes use %s over %s", got, security)
		}
	}
	plain := run(t, Options{Listen: []string{loopback + "/ws"}})
	if err := browserHost(t, nil).Connect(ctx, plain.AddrInfo()); err == nil || !strings.Contains(err.Error(), "multiplexer") {
		t.Errorf("mplex to a node outside Waku mode: %v", err)
	}
}

// The burst is twice what a stream buffers, and comes faster than the node reads from one peer.
func TestGossipBurstOverMplex(t *testing.T) {
	t.Parallel()
	const messages = 60
	ctx, got := p2ptest.Deadline(t), make(keyChan, messages)
	n := run(t, Options{
		Waku: &WakuOptions{Shards: []uint16{0}}, Listen: []string{loopback + "/ws"},
		Relay: relay.Options{Stages: []relay.Stage{got.stage}, PeerRate: 500},
	})
	h := browserHost(t, nil)
	sender, err := relay.New(h, relay.Options{Network: relay.NetworkWaku, Topics: []string{shard0}})
	if err != nil {
		t.Fatal(err)
	}
	go sender.Run(ctx)
	defer sender.Close()
	<-sender.Ready()
	if err := h.Connect(ctx, n.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	if err := sender.WaitMesh(ctx, shard0, 1); err != nil {
		t.Fatal(err)
	}
	for i := range messages {
		m := numbered(i)
		m.Payload = make([]byte, 140<<10)
		if _, err := sender.Publish(ctx, shard0, m); err != nil {
			t.Fatal(err)
		}
	}
	got.take(t, messages)
}

func TestAnnounce(t *testing.T) {
	t.Parallel()
	announced := []string{"/dns4/node.example.org/tcp/443/wss", "/ip4/192.0.2.7/tcp/60000"}
	n := run(t, Options{Waku: &WakuOptions{}, Listen: []string{loopback + "/ws"}, Announce: announced})
	texts := func(addrs []multiaddr.Multiaddr) (all []string) {
		for _, a := range addrs {
			all = append(all, a.String())
		}
		slices.Sort(all)
		return all
	}
	if got := texts(n.AddrInfo().Addrs); !slices.Equal(got, announced) {
		t.Errorf("the node's addresses are %v", got)
	}
	browser, id := browserHost(t, nil), n.AddrInfo().ID
	listening := slices.DeleteFunc(n.host.Network().ListenAddresses(), func(a multiaddr.Multiaddr) bool { return !manet.IsIPLoopback(a) })
	if err := browser.Connect(p2ptest.Deadline(t), peer.AddrInfo{ID: id, Addrs: listening}); err != nil {
		t.Fatal(err)
	}
	told := texts(browser.Peerstore().Addrs(id)) // Connect has waited for identify
	if !slices.Contains(told, announced[0]) || !slices.Contains(told, announced[1]) {
		t.Errorf("a peer was told %v", told)
	}
}

func TestAddressesValidate(t *testing.T) {
	certificate := &tls.Config{Certificates: make([]tls.Certificate, 1)}
	announcing := func(address string) Options { return Options{Listen: []string{loopback}, Announce: []string{address}} }
	for _, tt := range []struct {
		o    Options
		want string // "": valid
	}{
		{announcing("/ip6/2001:db8::1/udp/9/quic-v1"), ""},
		{announcing("/dnsaddr/example.org"), ""},
		{announcing("example.org:443"), `Announce[0] "example.org:443": want a multiaddr`},
		{announcing(""), "want a multiaddr"},
		{announcing("/ip4/0.0.0.0/tcp/443"), "want the IP address or name"},
		{announcing("/ip4/192.0.2.7/tcp/0"), "want a host and the port"},
		{announcing("/dns4/example.org"), "want a host and the port"},
		{announcing("/tcp/443/wss"), "want a host and the port"},
		{announcing("/ip4/192.0.2.7/tcp/1/p2p/16Uiu2HAkynrfLjeoAP7R3WFySad2NfduShkTpx8f8ygpSSfP1yen"), "leave out /p2p/ID"},
		{Options{Announce: []string{"/ip4/192.0.2.7/tcp/1"}}, "Announce requires Listen"},
		{Options{Listen: []string{loopback, loopback + "/wss"}}, `Listen[1] "/ip4/127.0.0.1/tcp/0/wss": secure WebSocket requires TLS`},
		{Options{Listen: []string{loopback + "/ws"}, TLS: certificate}, "TLS requires a Listen address"},
		{Options{Listen: []string{loopback + "/wss"}, TLS: &tls.Config{}}, "TLS has no certificate"},
	} {
		err := tt.o.Validate()
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Listen %q, Announce %q: got %v, want %q", tt.o.Listen, tt.o.Announce, err, tt.want)
		}
	}
}
