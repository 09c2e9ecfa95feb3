package node

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"

	"github.com/msgpath/msgpath/node/internal/enr"
)

// signedENR is the Ethereum Node Record (ENR, EIP-778) that the node has signed last.
type signedENR struct {
	mu      sync.Mutex
	content enr.Record
	text    string
}

// ENR returns the node's Ethereum Node Record (EIP-778) as text, with its current addresses, services and shards.
// It returns "" if the node is in no Waku network or its key is not secp256k1.
func (n *Node) ENR() string {
	if n.options.Waku == nil {
		return ""
	}
	text, _ := n.currentENR() // logENR logged any error when the node started
	return text
}

// currentENR returns the node's ENR as text. It signs a new one if the addresses or shards have changed.
func (n *Node) currentENR() (string, error) {
	current := enr.Record{
		Addrs: n.host.Addrs(), Services: n.enrServices(), Cluster: n.options.Waku.Cluster, Shards: n.relayedShards(),
	}
	r := &n.waku.lastENR
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.text != "" && slices.Equal(current.Shards, r.content.Shards) &&
		slices.EqualFunc(current.Addrs, r.content.Addrs, multiaddr.Multiaddr.Equal) {
		return r.text, nil
	}
	// Seq is at least the current time, so that it keeps growing across restarts.
	current.Seq = max(r.content.Seq+1, uint64(time.Now().UnixMilli()))
	text, omitted, err := enr.Sign(n.options.Identity, current)
	if err != nil {
		return "", err
	}
	if len(omitted) > 0 {
		n.logger.Warn("node record has no room for some addresses", "omitted", omitted)
	}
	if len(current.Addrs) > 0 && !slices.ContainsFunc(current.Addrs, enr.IsPlainTCP) {
		n.logger.Warn("node record has no IP address with a TCP port, which older versions of nwaku need to dial it: announce one too")
	}
	r.content, r.text = current, text
	return text, nil
}

func (n *Node) enrServices() (s enr.Services) {
	if n.relay != nil {
		s |= enr.Relay
	}
	if n.filter != nil {
		s |= enr.Filter
	}
	if n.waku.store != nil {
		s |= enr.Store
	}
	if n.waku.lightPush != nil {
		s |= enr.LightPush
	}
	return s
}

func (n *Node) logENR() {
	switch text, err := n.currentENR(); {
	case errors.Is(err, enr.ErrKeyType):
		n.logger.Warn("node has no record (ENR): that needs a secp256k1 key, which a new identity gets", "key", n.options.Identity.Type().String())
	case err != nil:
		n.logger.Warn("node has no record (ENR)", "error", err)
	default:
		n.logger.Info("node record", "enr", text, "cluster", n.options.Waku.Cluster)
	}
}
