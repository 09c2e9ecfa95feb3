package relay

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// meshTime is ample for the meshes of new neighbours to form.
const meshTime = 5 * time.Second

func sleepIntoNextSecond(fraction time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + fraction)))
}

func wakuShardOptions(shards int) Options {
	o := Options{Network: NetworkWaku}
	for shard := range shards {
		o.Topics = append(o.Topics, fmt.Sprint("/waku/2/rs/0/", shard))
	}
	return o
}

// An nwakuChain is the topology publisher-hub-leaf. The leaf simulates nwaku, Waku's implementation in Nim.
type nwakuChain struct {
	t              *testing.T
	publisher, hub *node
	hubOptions     Options
	leaf           *nwakuPeer
	published      int
}

// withNwakuChain runs a subtest in virtual time.
func withNwakuChain(t *testing.T, name string, shards int, test func(*testing.T, *nwakuChain)) {
	t.Run(name, func(t *testing.T) {
		p2ptest.Simulate(t, func(t *testing.T) {
			c := &nwakuChain{t: t, publisher: start(t, wakuShardOptions(shards)), hubOptions: wakuShardOptions(shards)}
			c.hubOptions.BackoffFile = filepath.Join(t.TempDir(), "backoffs")
			c.hub = start(t, c.hubOptions)
			p2ptest.Connect(t, c.publisher.host, c.hub.host)
			c.leaf = startNwakuPeer(t, c.hub)
			time.Sleep(meshTime)
			test(t, c)
		})
	})
}

// restartHub stops the hub, and starts it again when fraction has passed since the leaf's next heartbeat.
func (c *nwakuChain) restartHub(fraction time.Duration) {
	h := c.hub.host
	c.hub.closeAndCheck()
	for _, p := range h.Network().Peers() {
		_ = h.Network().ClosePeer(p)
	}
	sleepIntoNextSecond(fraction)
	c.hub = startOn(c.t, h, c.hubOptions)
	p2ptest.Connect(c.t, c.publisher.host, h)
	c.leaf.connect()
	time.Sleep(meshTime)
}

// expectDelivery publishes messages at an interval, and fails unless the leaf gets them all.
func (c *nwakuChain) expectDelivery(messages int, interval time.Duration) {
	c.t.Helper()
	before, _ := c.leaf.state()
	for range messages {
		if _, err := c.publisher.Publish(c.t.Context(), topicA, sample(c.published, 8)); err != nil {
			c.t.Fatal(err)
		}
		c.published++
		time.Sleep(interval)
	}
	time.Sleep(10 * time.Second)
	if after, lowest := c.leaf.state(); after-before != messages {
		c.t.Errorf("%d of %d messages arrived; the hub's lowest score was %.1f", after-before, messages, lowest)
	}
}

// expectBurst publishes too fast for IHAVE and IWANT, so it fails unless the leaf is in the hub's mesh.
func (c *nwakuChain) expectBurst() {
	c.t.Helper()
	c.expectDelivery(200, 20*time.Millisecond)
}

func TestNwakuAfterAQuietTime(t *testing.T) {
	for _, shards := range []int{1, 8, 64} {
		withNwakuChain(t, fmt.Sprint(shards, " shards"), shards, func(t *testing.T, c *nwakuChain) {
			c.expectBurst()
			time.Sleep(2 * nwakuIdleCheck)
			c.expectBurst() // during the leaf's backoff
			time.Sleep(2 * nwakuBackoff)
			c.expectBurst()
			if _, lowest := c.leaf.state(); lowest < 0 {
				t.Errorf("the hub was penalised, to a score of %.1f", lowest)
			}
		})
	}
}

func TestNwakuAfterTwoRestarts(t *testing.T) {
	for _, shards := range []int{1, 8, 64} {
		withNwakuChain(t, fmt.Sprint(shards, " shards"), shards, func(t *testing.T, c *nwakuChain) {
			c.restartHub(600 * time.Millisecond)
			if shards == 64 {
				// The GRAFTs after the first restart violate a backoff that the hub cannot know of. From about 32
				// shards on, that penalty alone makes the leaf ignore the hub's IHAVEs. docs/waku.md lists this
				// limitation.
				c.leaf.forgetPenalty()
			}
			c.restartHub(400 * time.Millisecond)
			c.expectDelivery(90, time.Second) // beyond the end of the backoff
			if score, _ := c.hub.Score(c.leaf.host.ID()); score < 0 {
				t.Errorf("the leaf was penalised, to a score of %.1f", score)
			}
		})
	}
}

// After two restarts, the hub must accept the leaf's only GRAFT, sent as soon as the leaf's backoff ends. The hub has
// enough other peers, and would not graft the leaf itself.
func TestHubRestartsTwice(t *testing.T) {
	const shards = 8
	for fraction := 250 * time.Millisecond; fraction < 600*time.Millisecond; fraction += 100 * time.Millisecond {
		withNwakuChain(t, fraction.String(), shards, func(t *testing.T, c *nwakuChain) {
			c.restartHub(600 * time.Millisecond)
			c.restartHub(fraction)
			leavesOf(t, c.hub.host, 3, shards)
			c.expectDelivery(180, time.Second)
			if !slices.Contains(c.hub.MeshPeers(topicA), c.leaf.host.ID()) {
				t.Error("the leaf is outside the mesh")
			}
			c.expectBurst()
		})
	}
}
