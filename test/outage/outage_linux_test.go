package outage

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"
)

// A hub publishes while each of its leaves is cut off or suspended for a while. The faults begin a second apart, so
// that they fall at different points of the nodes' ping interval.
func TestShortOutages(t *testing.T) {
	needNetwork(t)
	faults := []struct {
		transport         string
		delay             time.Duration
		outage, suspended time.Duration
	}{
		{transport: tcp, delay: 2 * time.Millisecond, outage: 9500 * time.Millisecond},
		{transport: tcp, delay: 10 * time.Millisecond, outage: 11 * time.Second},
		{transport: tcp, delay: 20 * time.Millisecond, outage: 8 * time.Second},
		{transport: tcp, delay: 40 * time.Millisecond, outage: 9500 * time.Millisecond},
		{transport: quic, delay: 20 * time.Millisecond, outage: 9500 * time.Millisecond},
		{transport: tcp, delay: 20 * time.Millisecond, suspended: 15 * time.Second},
		{transport: tcp, delay: 20 * time.Millisecond}, // no fault, so that the hub keeps accepting messages
	}
	hub := start(t)
	var leaves []*node
	var links []*wire
	for _, f := range faults {
		w := wireTo(hub, f.delay, 100_000_000)
		links = append(links, w)
		leaves = append(leaves, start(t, w.peerFlag(f.transport)))
	}
	hub.awaitMesh(len(leaves))

	var injectors sync.WaitGroup
	for i, f := range faults {
		injectors.Go(func() {
			time.Sleep(time.Duration(2+i) * time.Second)
			if f.outage > 0 {
				links[i].interrupt(f.outage)
			}
			if f.suspended > 0 {
				suspend(f.suspended, leaves[i])
			}
		})
	}
	const messages = 50
	accepted := hub.offer(messages, 1000, 500*time.Millisecond)
	injectors.Wait()
	if len(accepted) != messages {
		t.Errorf("the hub accepted %d of %d messages", len(accepted), messages)
	}
	for i, leaf := range leaves {
		leaf.requireReceived(fmt.Sprintf("leaf %d", i), accepted)
	}
}

// A REST client publishes at three times the bandwidth of the link to the only subscriber. Every message that gets
// a 200 must arrive before it is too old for that subscriber's archive.
func TestOverloadByREST(t *testing.T) {
	needNetwork(t)
	publisher := start(t)
	subscriber := start(t, "--archive=memory", wireTo(publisher, 20*time.Millisecond, 1_000_000).peerFlag(tcp))
	publisher.awaitMesh(1)
	const messages = 1800
	accepted := publisher.offer(messages, 6000, time.Second/60)
	t.Logf("accepted %d of %d messages", len(accepted), messages)
	if len(accepted) < messages/4 || len(accepted) == messages {
		t.Error("want about as many as the link carries, which is a third")
	}
	subscriber.requireReceived("the subscriber", accepted)
}

// Three nodes in a line are suspended just after the middle one has received messages. The last one was connected
// by then, but not yet in the mesh.
func TestSuspensionBeforeGraft(t *testing.T) {
	needNetwork(t)
	publisher := start(t)
	middle := start(t, publisher.peerFlag())
	middle.awaitMesh(1)
	for range 30 {
		last := start(t, middle.peerFlag())
		middle.await("the connection", func() bool { return bytes.Contains(middle.get("/admin/v1/peers"), []byte(last.id)) })
		accepted := publisher.offer(5, 100, 0)
		middle.await("the messages", func() bool { return middle.countReceivedOnce(accepted) == 5 })
		if middle.meshPeers() == 1 && last.countReceivedOnce(accepted) == 0 {
			suspend(6*time.Second, middle, last, publisher)
			last.requireReceived("the last node", accepted)
			return
		}
		must(t, last.process.Kill()) // a heartbeat grafted the node too early; try again
		middle.await("the last node to leave", func() bool { return middle.meshPeers() == 1 })
	}
	notTested(t, "the last node always entered the mesh before the messages came")
}
