package node

import (
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/msgpath/msgpath/node/internal/coalesce"
	"github.com/msgpath/msgpath/relay"
)

// coalesceWrites returns the option that makes a host write each muxer frame in one system call, if o.Relay.Path is
// relay.PathZerocopy. The option must come after those that add the security protocols.
func coalesceWrites(o Options) libp2p.Option {
	return func(cfg *libp2p.Config) error {
		if o.Relay.Path < relay.PathZerocopy {
			return nil
		}
		for i, s := range cfg.SecurityTransports {
			switch s.ID {
			case libp2ptls.ID:
				cfg.SecurityTransports[i].Constructor = withCoalescing(libp2ptls.New)
			case noise.ID:
				cfg.SecurityTransports[i].Constructor = withCoalescing(noise.New)
			}
		}
		return nil
	}
}

// A securityConstructor creates a security transport, like noise.New. libp2p supplies the arguments.
type securityConstructor[T sec.SecureTransport] = func(protocol.ID, crypto.PrivKey, []upgrader.StreamMuxer) (T, error)

func withCoalescing[T sec.SecureTransport](construct securityConstructor[T]) securityConstructor[coalesce.Transport] {
	return func(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (coalesce.Transport, error) {
		t, err := construct(id, key, muxers)
		return coalesce.Transport{SecureTransport: t}, err
	}
}
