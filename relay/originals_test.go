package relay

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
)

// flipped returns a copy of data that differs in one bit of one byte.
func flipped(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 1
	return data
}

// The cache never returns the id of another message, whichever byte the two differ in.
func TestOriginalsDistinguishEveryByte(t *testing.T) {
	t.Parallel()
	data := encode(t, sample(0, 4*sampleBytes))
	id := newOriginals().memoizeID(func(m *pubsubpb.Message) string { return GossipID(m.GetTopic(), m.GetData()) })
	check := func(topic string, data []byte) {
		t.Helper()
		if id(&pubsubpb.Message{Topic: &topic, Data: data}) != GossipID(topic, data) {
			t.Fatalf("%x on %s has the id of another message", data, topic)
		}
	}
	for at := range data {
		check(topicA, data)
		check(topicA, flipped(data, at))
		check(topicA, data[:at])
		check(topicB, data)
	}
	if o := (&original{topic: topicA, data: data}); o.equals(topicB, data) { // matters if two cache keys collide
		t.Error("a message is taken for one on another topic")
	}
}

// Copies that arrive at the same time share one cache entry, and their id is computed once.
func TestOriginalsIdentifyOnce(t *testing.T) {
	t.Parallel()
	const copies = 8
	var calls atomic.Int64
	c, data := newOriginals(), encode(t, sample(0, 1000))
	id := c.memoizeID(func(*pubsubpb.Message) string { calls.Add(1); return "id" })
	var missed, done sync.WaitGroup
	missed.Add(copies)
	for range copies {
		done.Go(func() {
			o := c.intern(topicA, data, func(data []byte) []byte {
				missed.Done()
				missed.Wait()
				return slices.Clone(data)
			})
			if got := id(&pubsubpb.Message{Topic: &o.topic, Data: o.data}); got != "id" || c.intern(topicA, data, detach) != o {
				t.Errorf("a copy has the id %q, or an original of its own", got)
			}
		})
	}
	done.Wait()
	if calls.Load() != 1 {
		t.Errorf("%d ids computed for %d copies", calls.Load(), copies)
	}
}

// held returns the bytes that the cache keeps alive.
func (c *originals) held() (size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, generation := range []map[uint64]*original{c.young, c.old} {
		for _, o := range generation {
			size += cap(o.data) + originalOverhead
		}
	}
	return size
}

func TestOriginalsBound(t *testing.T) {
	t.Parallel()
	memory := make([]byte, maxOriginalsBytes+1)
	for _, size := range []int{4 << 10, 150 << 10, maxOriginalsBytes / 3, maxOriginalsBytes} {
		c, most := newOriginals(), 0
		for i := range 2 * maxOriginalsBytes / size {
			data := binary.LittleEndian.AppendUint64(memory[:0:size], uint64(i)) // a short message in a long buffer
			c.intern(string(data), data, func(data []byte) []byte { return data })
			if i%max(1, (1<<20)/size) == 0 {
				most = max(most, c.held())
			}
		}
		if most > maxOriginalsBytes || size < maxOriginalsBytes/2 && most < maxOriginalsBytes/2 {
			t.Errorf("buffers of %d bytes: the cache held up to %d, with a bound of %d", size, most, maxOriginalsBytes)
		}
	}
}

// No route sends enough to fill the cache, so the benchmark relies on this test.
func TestFullOriginalsReleaseTheirOldestMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes, so only the size causes a rotation
		const size = 1 << 20
		c := newOriginals()
		add := func(number int) weak.Pointer[byte] {
			data := binary.LittleEndian.AppendUint64(make([]byte, 0, size), uint64(number))
			c.intern(topicA, data, func(data []byte) []byte { return data })
			return weak.Make(&data[0])
		}
		oldest := add(0)
		var newest weak.Pointer[byte]
		for i := range maxOriginalsBytes / size {
			newest = add(i + 1)
		}
		runtime.GC()
		if oldest.Value() != nil {
			t.Error("a message stays in memory after the cache has dropped it")
		}
		if newest.Value() == nil {
			t.Error("the cache has dropped its newest message")
		}
		runtime.KeepAlive(c)
	})
}

// A cache that is not full keeps a message for at least one rotationInterval. An idle cache is empty after two.
func TestOriginalsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, data := newOriginals(), []byte("message")
		for range 2 {
			first := c.intern(topicA, data, bytes.Clone)
			time.Sleep(rotationInterval + time.Millisecond)
			if c.intern(topicA, data, bytes.Clone) != first {
				t.Error("forgotten after one generation")
			}
			time.Sleep(rotationInterval)
			if size := c.held(); size != 0 {
				t.Errorf("%d bytes are held after two generations", size)
			}
		}
	})
}

// freeze disables the timed rotation of an empty cache, so that no entry expires on a slow machine.
func (c *originals) freeze() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rotationTimer = new(time.Timer)
}
