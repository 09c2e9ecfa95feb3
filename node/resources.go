package node

import (
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multiaddr"
)

// resourceManager wraps go-libp2p's resource manager to report refused connections. That manager's own reports lack
// the remote address, and omit the connections that a per-IP limit refuses. The wrapped manager is started on first
// use, because its goroutine would leak if libp2p.New failed on a bad option: libp2p.New does not close it then.
type resourceManager struct {
	delegate func() network.ResourceManager // returns the wrapped manager, which the first call starts
	reporter *refusalReporter               // nil: nothing is reported
}

func newResourceManager(start func() (network.ResourceManager, error), reporter *refusalReporter) *resourceManager {
	return &resourceManager{reporter: reporter, delegate: sync.OnceValue(func() network.ResourceManager {
		m, err := start()
		if err != nil { // only a trace file or an allowlist can cause an error, and neither is used
			panic("node: start resource manager: " + err.Error())
		}
		return m
	})}
}

func (m *resourceManager) OpenConnection(dir network.Direction, usefd bool, remote multiaddr.Multiaddr) (network.ConnManagementScope, error) {
	scope, err := m.delegate().OpenConnection(dir, usefd, remote)
	if err != nil && m.reporter != nil {
		m.reporter.recordConn(dir, remote, err)
	}
	return scope, err
}

func (m *resourceManager) OpenStream(p peer.ID, dir network.Direction) (network.StreamManagementScope, error) {
	return m.delegate().OpenStream(p, dir)
}

func (m *resourceManager) VerifySourceAddress(a net.Addr) bool {
	return m.delegate().VerifySourceAddress(a)
}

func (m *resourceManager) ViewSystem(f func(network.ResourceScope) error) error {
	return m.delegate().ViewSystem(f)
}

func (m *resourceManager) ViewTransient(f func(network.ResourceScope) error) error {
	return m.delegate().ViewTransient(f)
}

func (m *resourceManager) ViewService(name string, f func(network.ServiceScope) error) error {
	return m.delegate().ViewService(name, f)
}

func (m *resourceManager) ViewProtocol(id protocol.ID, f func(network.ProtocolScope) error) error {
	return m.delegate().ViewProtocol(id, f)
}

func (m *resourceManager) ViewPeer(p peer.ID, f func(network.PeerScope) error) error {
	return m.delegate().ViewPeer(p, f)
}

func (m *resourceManager) Close() error { return m.delegate().Close() }
