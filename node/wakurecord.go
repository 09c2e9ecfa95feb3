package node

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"

	"github.com/msgpath/msgpath/node/internal/enr"
)

// nodeRecord is the record that the node has signed last.
type nodeRecord struct {
	mu      sync.Mutex
	content enr.Record
	text    string
}

// ENR returns the node's record of EIP-778 as text, with its present addresses, services and shards. It
// is "" if the node is in no Waku network or its key is not secp256k1.
func (n *Node) ENR() string {
	if n.options.Waku == nil {
		return ""
	}
	text, _ := n.signRecord() // logRecord has reported the error
	return text
}

func (n *Node) signRecord() (string, error) {
	now := enr.Record{Addrs: n.host.Addrs(), Services: n.services(), Cluster: n.options.Waku.Cluster, Shards: n.shards()}
	r := &n.waku.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.text != "" && slices.Equal(now.Shards, r.content.Shards) && slices.EqualFunc(now.Addrs, r.content.Addrs, multiaddr.Multiaddr.Equal) {
		return r.text, nil
	}
	now.Seq = max(r.content.Seq+1, uint64(time.Now().UnixMilli())) // the clock keeps it growing over restarts
	text, omitted, err := enr.Sign(n.options.Identity, now)
	if err != nil {
		return "", err
	}
	if len(omitted) > 0 {
		n.logger.Warn("node record has no room for some addresses", "omitted", omitted)
	}
	if len(now.Addrs) > 0 && !slices.ContainsFunc(now.Addrs, enr.IsPlainTCP) {
		n.logger.Warn("node record has no IP address with a TCP port, which older versions of nwaku need to dial it: announce one too")
	}
	r.content, r.text = now, text
	return text, nil
}

func (n *Node) services() (s enr.Services) {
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

func (n *Node) logRecord() {
	switch text, err := n.signRecord(); {
	case errors.Is(err, enr.ErrKeyType):
		n.logger.Warn("node has no record (ENR): that needs a secp256k1 key, which a new identity gets", "key", n.options.Identity.Type().String())
	case err != nil:
		n.logger.Warn("node has no record (ENR)", "error", err)
	default:
		n.logger.Info("node record", "enr", text, "cluster", n.options.Waku.Cluster)
	}
}
