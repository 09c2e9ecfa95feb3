package node

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/x/rate"
)

// Limits of connections.
const (
	// DefaultConnsPerIP is the default of Options.ConnsPerIP. All peers behind a NAT, a Kubernetes
	// node or a load balancer have one address, for which go-libp2p allows 8 connections.
	DefaultConnsPerIP = 256
	DefaultMaxConns   = 1024    // the default of Options.MaxConns: one address cannot take all
	MaxConnLimit      = 1 << 20 // the highest value of either option
)

// connLimits are the limits of Options, with defaults.
type connLimits struct {
	perIP, total int
	requests     int // that a peer may have open in one protocol; 0: go-libp2p's limit
}

// wakuRequests lets a light client make a burst of requests at once, each on a stream of its own.
const wakuRequests = 256

func connLimitsOf(o Options) connLimits {
	perIP := cmp.Or(o.ConnsPerIP, DefaultConnsPerIP)
	l := connLimits{perIP: perIP, total: cmp.Or(o.MaxConns, max(DefaultMaxConns, 2*perIP))}
	if o.Waku != nil {
		l.requests = wakuRequests
	}
	return l
}

// option gives a host the limits, and reports what they refuse unless refused is nil.
func (l connLimits) option(refused *refusals) libp2p.Option {
	return func(c *libp2p.Config) error { // a manager for each host
		m := newResourceManager(func() (network.ResourceManager, error) { return l.manager(refused) }, refused)
		return c.Apply(libp2p.ResourceManager(m))
	}
}

// manager starts a resource manager of go-libp2p. It derives from the limit per address how many
// QUIC handshakes may begin without a Retry, which costs a round trip and refuses nobody.
func (l connLimits) manager(refused *refusals) (network.ResourceManager, error) {
	options := []rcmgr.Option{
		rcmgr.WithLimitPerSubnet(
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 32, ConnCount: l.perIP}},
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 56, ConnCount: l.perIP}, {PrefixLength: 48, ConnCount: 2 * l.perIP}},
		),
		rcmgr.WithConnRateLimiters(&rate.Limiter{
			NetworkPrefixLimits: []rate.PrefixLimit{ // unlimited
				{Prefix: netip.MustParsePrefix("127.0.0.0/8")}, {Prefix: netip.MustParsePrefix("::1/128")},
			},
			SubnetRateLimiter: rate.SubnetLimiter{
				IPv4SubnetLimits: []rate.SubnetLimit{connRate(32, l.perIP)},
				IPv6SubnetLimits: []rate.SubnetLimit{connRate(56, l.perIP), connRate(48, 2*l.perIP)},
				GracePeriod:      time.Minute,
			},
		}),
		rcmgr.WithMetricsDisabled(), // they are global
	}
	if refused != nil {
		options = append(options, rcmgr.WithMetrics(refused))
	}
	return rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(l.scopes()), options...)
}

// connRate returns the rate of new connections for a subnet that may have conns of them. It
// has go-libp2p's proportions, and is no lower than go-libp2p's rate for 8.
func connRate(prefixLength, conns int) rate.SubnetLimit {
	conns = max(conns, 8)
	return rate.SubnetLimit{PrefixLength: prefixLength, Limit: rate.Limit{RPS: float64(conns) / 40, Burst: 2 * conns}}
}

// scopes returns go-libp2p's limits with room for l.total peers in each direction that all connect
// at once, as they do after a restart. File descriptors remain bounded by the process's limit.
func (l connLimits) scopes() rcmgr.ConcreteLimitConfig {
	c := rcmgr.DefaultLimits
	libp2p.SetDefaultServiceLimits(&c)
	peers := 2 * l.total

	// A peer has a stream in each direction for gossipsub, and at times for identify, sync or the filter.
	allowStreams(&c.SystemBaseLimit, 4*peers)
	allowStreams(&c.TransientBaseLimit, 2*peers)
	allowStreams(&c.ProtocolBaseLimit, peers)
	allowStreams(&c.ProtocolPeerBaseLimit, l.requests)
	allowStreams(&c.PeerBaseLimit, 2*l.requests)
	c.PeerBaseLimit.Memory = max(c.PeerBaseLimit.Memory, int64(2*l.requests)*MinMuxerWindow)
	service, proto := c.ServiceLimits[identify.ServiceName], c.ProtocolLimits[identify.ID]
	allowStreams(&service.BaseLimit, peers)
	allowStreams(&proto.BaseLimit, peers)
	c.ServiceLimits[identify.ServiceName], c.ProtocolLimits[identify.ID] = service, proto

	conns := rcmgr.ResourceLimits{
		ConnsInbound: rcmgr.LimitVal(l.total), ConnsOutbound: rcmgr.LimitVal(l.total), Conns: rcmgr.LimitVal(peers),
	}
	scaled := c.AutoScale()

	// Each stream reserves its window. Without room for that, a peer would be connected and get nothing.
	system := conns
	system.Memory = max(scaled.ToPartialLimitConfig().System.Memory, rcmgr.LimitVal64(l.total)*4*MinMuxerWindow)
	return rcmgr.PartialLimitConfig{System: system, Transient: conns}.Build(scaled)
}

// allowStreams raises a limit to at least n streams in each direction.
func allowStreams(l *rcmgr.BaseLimit, n int) {
	l.StreamsInbound, l.StreamsOutbound, l.Streams = max(l.StreamsInbound, n), max(l.StreamsOutbound, n), max(l.Streams, 2*n)
}
