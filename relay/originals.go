package relay

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
)

// Bounds of the cache of originals. It has two generations, each with half of the bytes.
const (
	originalsBytes   = 32 << 20
	originalOverhead = 256             // bytes that an entry counts beyond its data
	generationTime   = 2 * time.Second // gossipsub holds accepted messages for longer than two generations
)

// sampleBytes at each end of a message choose its place in the cache. The end has the timestamp.
const sampleBytes = 128

// An original is the first copy of a message. Later copies share its bytes and its gossip id.
type original struct {
	topic string
	data  []byte // read-only

	identified sync.Once
	id         string
	delivered  atomic.Bool // gossipsub has accepted a peer's copy, and has no use for more
}

// is reports whether a message equals o in its topic and in every byte. It takes no time if
// data is o.data itself.
func (o *original) is(topic string, data []byte) bool {
	return o != nil && o.topic == topic && bytes.Equal(o.data, data)
}

// originals is a cache of the messages of the last seconds. A message that is not found, or
// has lost its place to a similar one, costs what it costs without the cache.
type originals struct {
	seed maphash.Seed

	mu         sync.Mutex
	young, old map[uint64]*original
	youngBytes int
	aging      *time.Timer // runs while the cache is not empty
}

func newOriginals() *originals {
	return &originals{seed: maphash.MakeSeed(), young: make(map[uint64]*original), old: make(map[uint64]*original)}
}

// place returns the key of a message. Different messages may have the same.
func (c *originals) place(topic string, data []byte) uint64 {
	n := min(len(data), sampleBytes)
	head, tail := maphash.Bytes(c.seed, data[:n]), maphash.Bytes(c.seed, data[len(data)-n:])
	return maphash.Comparable(c.seed, [...]uint64{maphash.String(c.seed, topic), uint64(len(data)), head, tail})
}

// intern returns the original of a message. If there is none, it makes one of keep(data).
func (c *originals) intern(topic string, data []byte, keep func([]byte) []byte) *original {
	key := c.place(topic, data)
	found := c.lookUp(key)
	if found.is(topic, data) {
		return found
	}
	made := &original{topic: topic, data: keep(data)}

	c.mu.Lock()
	defer c.mu.Unlock()
	if rival := c.at(key); rival != found && rival.is(topic, data) { // from another peer, meanwhile
		return rival
	}
	c.add(key, made)
	return made
}

// markDelivered notes that gossipsub has delivered a message, if the cache still has it.
func (c *originals) markDelivered(topic string, data []byte) {
	if o := c.lookUp(c.place(topic, data)); o.is(topic, data) {
		o.delivered.Store(true)
	}
}

func (c *originals) lookUp(key uint64) *original {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at(key)
}

// at returns the entry for a key, or nil. The caller holds c.mu, as for add and age.
func (c *originals) at(key uint64) *original {
	if o := c.young[key]; o != nil {
		return o
	}
	return c.old[key]
}

func (c *originals) add(key uint64, o *original) {
	size := cap(o.data) + originalOverhead
	if size > originalsBytes/2 {
		return
	}
	if c.youngBytes+size > originalsBytes/2 {
		c.age()
	}
	c.young[key] = o
	c.youngBytes += size
	if c.aging == nil {
		c.aging = time.AfterFunc(generationTime, c.tick)
	}
}

// age forgets the old generation, and begins a new one.
func (c *originals) age() {
	clear(c.old)
	c.young, c.old, c.youngBytes = c.old, c.young, 0
}

func (c *originals) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.age(); len(c.old) == 0 {
		c.aging = nil
		return
	}
	c.aging.Reset(generationTime)
}

// identify returns an id function that calls id once for each original. id must depend on the
// topic and the data alone. This node's own messages enter the cache here.
func (c *originals) identify(id pubsub.MsgIdFunction) pubsub.MsgIdFunction {
	return func(m *pubsubpb.Message) string {
		o := c.intern(m.GetTopic(), m.GetData(), func(data []byte) []byte { return data })
		o.identified.Do(func() { o.id = id(m) })
		return o.id
	}
}
