package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/msgpath/msgpath/internal/base/option"
)

// announce returns the option that makes a host advertise the given addresses and no others.
func announce(addresses []string) libp2p.Option {
	return func(c *libp2p.Config) error {
		var announced []multiaddr.Multiaddr
		for _, address := range addresses {
			a, err := parseAnnounced(address)
			if err != nil {
				return fmt.Errorf("announce %q: %w", address, err)
			}
			announced = append(announced, a)
		}
		return c.Apply(libp2p.AddrsFactory(func([]multiaddr.Multiaddr) []multiaddr.Multiaddr { return slices.Clone(announced) }))
	}
}

// parseAnnounced parses an address of Options.Announce. It refuses an address that no peer could dial.
func parseAnnounced(address string) (multiaddr.Multiaddr, error) {
	a, err := multiaddr.NewMultiaddr(address)
	if err != nil {
		return nil, fmt.Errorf("want a multiaddr such as /dns4/node.example.org/tcp/443/wss: %w", err)
	}
	portIndex := slices.IndexFunc(a, func(c multiaddr.Component) bool {
		return c.Code() == multiaddr.P_TCP || c.Code() == multiaddr.P_UDP
	})
	switch {
	case hasProtocol(a, multiaddr.P_P2P):
		return nil, errors.New("leave out /p2p/ID: the node adds its own")
	case manet.IsIPUnspecified(a):
		return nil, errors.New("want the IP address or name by which peers reach the node")
	case a[0].Code() == multiaddr.P_DNSADDR: // needs no port: the DNS records have the ports
	case portIndex < 1 || a[portIndex].Value() == "0":
		return nil, errors.New("want a host and the port at which peers reach the node")
	}
	return a, nil
}

func hasProtocol(a multiaddr.Multiaddr, code int) bool {
	return slices.ContainsFunc(a, func(c multiaddr.Component) bool { return c.Code() == code })
}

func isSecureWebSocket(address string) bool {
	a, err := multiaddr.NewMultiaddr(address)
	return err == nil && (hasProtocol(a, multiaddr.P_WSS) || hasProtocol(a, multiaddr.P_TLS) && hasProtocol(a, multiaddr.P_WS))
}

// validateAddresses reports everything wrong with o.Announce and o.TLS.
func (o Options) validateAddresses() error {
	var errs []error
	bad := option.Reporter(&errs, "node: options")
	for i, address := range o.Announce {
		if _, err := parseAnnounced(address); err != nil {
			bad(option.At("Announce", i), "%q: %w", address, err)
		}
	}
	if len(o.Announce) > 0 && len(o.Listen) == 0 {
		bad("Announce", "requires %s", option.Field("Listen"))
	}
	wssIndex := slices.IndexFunc(o.Listen, isSecureWebSocket)
	switch {
	case o.TLS == nil && wssIndex >= 0:
		bad(option.At("Listen", wssIndex), "%q: secure WebSocket requires %s", o.Listen[wssIndex], option.Field("TLS"))
	case o.TLS == nil:
	case wssIndex < 0:
		bad("TLS", "requires a %s address that ends in /wss", option.Field("Listen"))
	case len(o.TLS.Certificates) == 0 && o.TLS.GetCertificate == nil && o.TLS.GetConfigForClient == nil:
		bad("TLS", "has no certificate") // without this check, the listener would fail silently
	}
	return errors.Join(errs...)
}
