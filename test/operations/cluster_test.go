package operations

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	"github.com/msgpath/msgpath/internal/testutil/powerloss"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/storesync/p2p"
)

// A cluster is the running nodes of a plan, and what is known of their messages.
type cluster struct {
	plan
	dir     string
	members []*member
	proxies map[link]*proxy
	server  *postgrestest.Server // nil if no node uses PostgreSQL
	journal *journal
	ledger  ledger
	tally   tally

	survived  hashes // messages seen in some archive since the last restore
	gossipErr error  // the first failed gossip check; the schedule continues, to check the archives too
}

// syncOptions shortens the waits of store sync, and keeps its default limits and Range.
func syncOptions(n nodePlan) p2p.Options {
	o := p2p.Options{Settle: time.Second, PeerPeriod: 2 * time.Second, StepTime: 5 * time.Second}
	o.Interval = 250 * time.Millisecond
	if n.answersOnly {
		o.Peers = func() []peer.ID { return nil }
	}
	return o
}

// newCluster prepares proxies and archives, and starts no node.
func newCluster(t testing.TB, p plan) (*cluster, error) {
	c := &cluster{plan: p, dir: t.TempDir(), proxies: map[link]*proxy{}, journal: newJournal(), tally: tally{}, survived: hashes{}}
	for _, l := range p.links {
		proxy, err := newProxy(p.slow[l])
		if err != nil {
			return nil, err
		}
		t.Cleanup(proxy.close)
		c.proxies[l] = proxy
	}
	for i, n := range p.nodes {
		if n.postgres {
			c.server = postgrestest.Start(t)
		}
		m, err := c.newMember(t, i)
		if err != nil {
			return nil, err
		}
		c.members = append(c.members, m)
		if err := c.writeHistory(t.Context(), m); err != nil {
			return nil, err
		}
	}
	for _, l := range p.links {
		o := &c.members[l.from].options
		o.Peers = append(o.Peers, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%v", c.proxies[l].port(), c.members[l.to].id))
	}
	return c, nil
}

// newMember returns a node with the defaults of relaynode.
func (c *cluster) newMember(t testing.TB, i int) (*member, error) {
	key, _, err := crypto.GenerateEd25519Key(strings.NewReader(fmt.Sprintf("%020d%012d", c.seed, i)))
	if err != nil {
		return nil, err
	}
	routing, err := relay.ParseRouting(routingName(c.seed))
	if err != nil {
		return nil, err
	}
	n := c.nodes[i]
	m := &member{index: i, options: node.Options{
		Identity: key, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Logger: c.journal.logger(i),
		Relay: relay.Options{Path: relay.PathZerocopy, Routing: routing, PeerRate: c.peerRate}, ArchiveWindow: n.window, Sync: true, SyncOptions: syncOptions(n),
	}}
	for _, topic := range n.topics {
		m.options.Relay.Topics = append(m.options.Relay.Topics, topicName(topic))
	}
	if slices.ContainsFunc(c.steps, func(s step) bool { return s.node == i && s.op == opFailReads }) {
		m.disk = powerloss.New(t)
	}
	if n.postgres {
		m.options.Archive = c.server.URL()
	} else {
		c.newFile(m)
	}
	m.id, err = peer.IDFromPrivateKey(key)
	return m, err
}

// newFile gives m an archive in a file that does not exist yet. If the plan has a database outage for m, the
// archive is wrapped in an unreliableArchive.
func (c *cluster) newFile(m *member) {
	m.file = c.newFileName()
	if m.disk != nil {
		m.file = filepath.Join(m.disk.Dir, filepath.Base(m.file))
	}
	if !slices.ContainsFunc(c.steps, func(s step) bool { return s.node == m.index && s.op.isSimulatedOutage() }) {
		m.options.Archive = "sqlite:" + m.file
		return
	}
	m.options.Backend = func(ctx context.Context) (archive.Backend, error) {
		d, err := sqlite.Options{Exclusive: true, Logger: m.options.Logger}.Open(ctx, m.file)
		if err != nil {
			return nil, err
		}
		return unreliableArchive{d, &m.outage}, nil
	}
}

func (c *cluster) newFileName() string {
	return filepath.Join(c.dir, fmt.Sprintf("%x.db", rand.Uint64()))
}

func (c *cluster) writeHistory(ctx context.Context, m *member) (err error) {
	rows := c.ledger.history(m.index, c.nodes[m.index])
	if len(rows) == 0 {
		return nil
	}
	var b archive.Backend
	if m.file == "" {
		b, err = postgres.Open(ctx, m.options.Archive)
	} else {
		b, err = sqlite.Open(ctx, m.file)
	}
	if err != nil {
		return err
	}
	for _, r := range rows {
		c.survived[r.Key.Hash] = true
	}
	_, err = b.Insert(ctx, rows)
	return errors.Join(err, b.Close())
}

func (c *cluster) start(m *member) error {
	address, err := m.start()
	if err == nil {
		c.setTarget(m, address)
	}
	return err
}

func (c *cluster) stop(m *member) error {
	c.setTarget(m, "")
	return m.stop()
}

func (c *cluster) setTarget(m *member, address string) {
	c.eachProxy(c.linksWhere(func(l link) bool { return l.to == m.index }), func(p *proxy) { p.setTarget(address) })
}

func (c *cluster) eachProxy(links []link, do func(*proxy)) {
	for _, l := range links {
		do(c.proxies[l])
	}
}
