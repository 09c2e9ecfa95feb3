package node

import (
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multiaddr"
)

// resourceManager reports the connections that go-libp2p's manager refuses, which itself reports
// neither their addresses nor the limits per address. That manager has a goroutine, and
// libp2p.New does not close it after a bad option, so it starts when it is first used.
type resourceManager struct {
	started func() network.ResourceManager
	refused *refusals // nil: nothing is reported
}

func newResourceManager(start func() (network.ResourceManager, error), refused *refusals) *resourceManager {
	return &resourceManager{refused: refused, started: sync.OnceValue(func() network.ResourceManager {
		m, err := start()
		if err != nil { // only of a trace file or an allowlist, and there is none
			panic("node: start resource manager: " + err.Error())
		}
		return m
	})}
}

func (m *resourceManager) OpenConnection(dir network.Direction, usefd bool, remote multiaddr.Multiaddr) (network.ConnManagementScope, error) {
	scope, err := m.started().OpenConnection(dir, usefd, remote)
	if err != nil && m.refused != nil {
		m.refused.connection(dir, remote, err)
	}
	return scope, err
}

func (m *resourceManager) OpenStream(p peer.ID, dir network.Direction) (network.StreamManagementScope, error) {
	return m.started().OpenStream(p, dir)
}

func (m *resourceManager) VerifySourceAddress(a net.Addr) bool {
	return m.started().VerifySourceAddress(a)
}

func (m *resourceManager) ViewSystem(f func(network.ResourceScope) error) error {
	return m.started().ViewSystem(f)
}

func (m *resourceManager) ViewTransient(f func(network.ResourceScope) error) error {
	return m.started().ViewTransient(f)
}

func (m *resourceManager) ViewService(name string, f func(network.ServiceScope) error) error {
	return m.started().ViewService(name, f)
}

func (m *resourceManager) ViewProtocol(id protocol.ID, f func(network.ProtocolScope) error) error {
	return m.started().ViewProtocol(id, f)
}

func (m *resourceManager) ViewPeer(p peer.ID, f func(network.PeerScope) error) error {
	return m.started().ViewPeer(p, f)
}

func (m *resourceManager) Close() error { return m.started().Close() }
