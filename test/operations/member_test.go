package operations

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/msgpath/msgpath/internal/testutil/powerloss"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

// A member is one node of a cluster, across restarts.
type member struct {
	index   int
	id      peer.ID
	options node.Options
	file    string // path of the SQLite archive; empty with PostgreSQL
	outage  outage
	disk    *powerloss.Disk // holds file; nil unless the plan makes this node's reads fail
	backup  backup

	// Each start replaces these fields.
	node    *node.Node
	witness *witness
	runErr  chan error // nil while the node is down
}

// A backup is a copy of an archive, and what the archive held when the copy began.
type backup struct {
	file string
	held hashes
}

// start runs the node and returns the address that it listens on.
func (m *member) start() (address string, err error) {
	o := m.options
	w := newWitness(m.options.ArchiveWindow)
	o.Relay.Stages = []relay.Stage{w.deliver}
	o.Relay.Validators = []relay.Validator{w.validate}
	o.Relay.ValidateInline = relay.InlineAlways // as without a validator
	n, err := node.New(o)
	if err != nil {
		return "", err
	}
	runErr := make(chan error, 1)
	go func() { runErr <- n.Run(context.Background()) }()
	select {
	case <-n.Ready():
	case err := <-runErr:
		return "", problemf(m.index, "did not start: %v", err)
	}
	m.node = n
	m.witness = w
	m.runErr = runErr
	port, err := n.AddrInfo().Addrs[0].ValueForProtocol(multiaddr.P_TCP)
	return net.JoinHostPort("127.0.0.1", port), err
}

// stop ends the node's run, and checks its counts, which are final then.
func (m *member) stop() error {
	if m.runErr == nil {
		return nil
	}
	runErr := m.runErr
	m.runErr = nil
	go m.node.Close()
	select {
	case err := <-runErr:
		if err != nil {
			return problemf(m.index, "ended with an error: %v", err)
		}
	case <-time.After(progressTimeout):
		return problemf(m.index, "did not stop in %v", progressTimeout)
	}
	return checkRunCounts(m.index, m.counts())
}

func (m *member) counts() runCounts {
	m.witness.mu.Lock()
	repeated, late := m.witness.repeated, m.witness.late
	m.witness.mu.Unlock()
	return runCounts{
		relay: m.node.Relay().Stats(), archive: m.node.Archive().Stats(), sync: m.node.Syncer().Stats(),
		repeated: repeated, late: late,
	}
}

// stats returns the relay's counts of a topic that the node has joined.
func (m *member) stats(topic int) relay.Stats {
	all := m.node.Relay().Stats()
	return all[slices.IndexFunc(all, func(s relay.Stats) bool { return s.Topic == topicName(topic) })]
}

// knows reports whether m sees other as a connected subscriber of topic.
func (m *member) knows(other *member, topic int) bool {
	return slices.Contains(m.node.Relay().Peers(topicName(topic)), other.id)
}

// held returns the messages in m's archive.
func (m *member) held() (hashes, error) {
	held := hashes{}
	for key, err := range m.node.Archive().Keys(context.Background()) {
		if err != nil {
			return nil, problemf(m.index, "has an archive that cannot be read: %v", err)
		}
		if held[key.Hash] {
			return nil, problemf(m.index, "holds %v twice", key.Hash)
		}
		held[key.Hash] = true
	}
	return held, nil
}

// ready returns an error unless /readyz answers 200.
func (m *member) ready() error {
	answer := httptest.NewRecorder()
	m.node.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	if answer.Code != http.StatusOK {
		return problemf(m.index, "is not ready: %d %s", answer.Code, strings.TrimSpace(answer.Body.String()))
	}
	return nil
}
