package rest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/waku/store"
)

// storeEverySecond stores a new message at each of replicas once a second, until stop is called or the test ends.
func storeEverySecond(t *testing.T, replicas ...*replica) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for ticks := time.Tick(time.Second); ; {
			select {
			case now := <-ticks:
				for _, r := range replicas {
					r.store(t, now.UnixNano())
				}
			case <-ctx.Done():
				return
			}
		}
	})
	stop = func() {
		cancel()
		publisher.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// hashes returns the hashes in r's archive, oldest first.
func (r *replica) hashes(t *testing.T) (hashes []message.Hash) {
	t.Helper()
	response, err := r.askStore(t.Context(), "", store.Request{Forward: true, Limit: archive.MaxPage})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range response.Entries {
		hashes = append(hashes, e.Hash)
	}
	return hashes
}

// nextPosition reads the page of r that follows from, and returns the position after it.
func nextPosition(t *testing.T, light *Server, r store.Request, from storePosition) storePosition {
	t.Helper()
	page, err := light.askStoreNodes(t.Context(), r, from)
	if err != nil {
		t.Fatal(err)
	}
	return page.next
}

// A page has two messages. Four new ones arrive while the query waits for the slow replica's page.
func TestAForwardQueryCatchesUpBesideASlowReplica(t *testing.T) {
	for name, r := range map[string]store.Request{
		"data":   {Forward: true, Limit: 2, IncludeData: true},
		"hashes": {Forward: true, Limit: 2},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				light, preferred, spare := equalReplicas(t)
				p2ptest.NetworkOf(t).SetLink(light.node.ID(), spare.node.ID(), p2ptest.Link{Delay: 2 * time.Second})
				stop := storeEverySecond(t, preferred, spare)
				synctest.Sleep(time.Second / 2) // so that the query does not end at the instant of a new message
				got, down := readAll(t, light, r)
				stop()
				want := preferred.hashes(t)
				if len(want) <= 4 || !slices.Equal(got, want) || spare.read.Load() != 0 {
					t.Errorf("got %d hashes, and %d messages from the spare node; want all %d, and none",
						len(got), spare.read.Load(), len(want))
				}
				if !slices.Equal(down, []string{spare.node.ID().String()}) {
					t.Errorf("the query names %v, want the slow replica", down)
				}
			})
		})
	}
}

// The backlog is read in full, although it takes many timeouts. The replica's own message is its last, and is stamped
// in the future.
func TestAForwardQueryReadsAllThatASlowReplicaHadStored(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		light, preferred, spare := equalReplicas(t)
		p2ptest.NetworkOf(t).SetLink(light.node.ID(), spare.node.ID(), p2ptest.Link{Delay: 2 * time.Second})
		preferred.store(t, 5, 6, 7, 8)
		spare.store(t, 5, 6, 7, 8, time.Now().Add(time.Hour).UnixNano())
		synctest.Sleep(time.Second) // until both have committed
		got, down := readAll(t, light, store.Request{Forward: true})
		if want := spare.hashes(t); len(want) != 9 || !slices.Equal(got, want) || down != nil {
			t.Errorf("got %x without %v, want the 9 of %x", got, down, want)
		}
	})
}

// Both replicas have the messages 1 to 4, and more arrive after the second page. On the slow link, the backlog of 2 to
// 4 takes 6 s. That leaves 11 s for further pages, which the sixth uses up.
func TestMessagesThatArriveAfterTheBacklog(t *testing.T) {
	fast, slow := p2ptest.Link{Delay: 10 * time.Millisecond}, p2ptest.Link{Delay: time.Second}
	for name, tt := range map[string]struct {
		link                p2ptest.Link
		arrivals            int64
		preferredLacksFirst bool
		wantNamed           bool
	}{
		"many on a fast link":      {link: fast, arrivals: 90},
		"six on a slow link":       {link: slow, arrivals: 6},
		"seven on a slow link":     {link: slow, arrivals: 7, wantNamed: true},
		"one of the replica's own": {link: slow, arrivals: 9, preferredLacksFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				light, preferred, spare := equalReplicas(t)
				p2ptest.NetworkOf(t).SetLink(light.node.ID(), spare.node.ID(), tt.link)
				r := store.Request{Forward: true, IncludeData: true, Limit: 1}
				afterFirst := nextPosition(t, light, r, storePosition{})
				afterSecond := nextPosition(t, light, r, afterFirst)
				for i := range tt.arrivals {
					spare.store(t, 5+i)
					if i > 0 || !tt.preferredLacksFirst {
						preferred.store(t, 5+i)
					}
				}
				synctest.Sleep(time.Minute) // a client's pause does not count against the replica
				got, down := readFrom(t, light, r, afterSecond)
				if want := spare.hashes(t)[2:]; len(got) != 2+int(tt.arrivals) || !slices.Equal(got, want) {
					t.Errorf("got %x, want %x", got, want)
				}
				if isNamed := slices.Equal(down, []string{spare.node.ID().String()}); isNamed != tt.wantNamed {
					t.Errorf("the query names %v; want it to name the replica: %t", down, tt.wantNamed)
				}
			})
		})
	}
}

func TestAReplicaThatFreezesAfterTheFirstPageCostsOneTimeout(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		light, preferred, spare := equalReplicas(t)
		r := store.Request{Forward: true, Limit: 1}
		afterFirst := nextPosition(t, light, r, storePosition{})
		spare.node.Host().SetStreamHandler(store.Protocol, func(st network.Stream) {
			<-t.Context().Done()
			_ = st.Reset()
		})
		// In the second position, only the replica has more messages.
		onlySpare := storePosition{Nodes: afterFirst.Nodes[1:], WasMerge: true}
		for _, tt := range []struct {
			from storePosition
			want []message.Hash
		}{
			{afterFirst, preferred.hashes(t)[1:]},
			{onlySpare, nil},
		} {
			began := time.Now()
			got, down := readFrom(t, light, r, tt.from)
			timeouts := int(time.Since(began) / peerTimeout)
			if !slices.Equal(got, tt.want) || !slices.Equal(down, []string{spare.node.ID().String()}) || timeouts != 1 {
				t.Errorf("got %x without %v after %d timeouts, want %x without the replica after 1", got, down, timeouts, tt.want)
			}
		}
	})
}

// Each of the four pages takes one round trip to the replica. Only a forward query takes one more, for the backlog.
func TestOnlyAForwardQueryAsksForABacklog(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const roundTrip = 2 * time.Second
		light, _, spare := equalReplicas(t)
		p2ptest.NetworkOf(t).SetLink(light.node.ID(), spare.node.ID(), p2ptest.Link{Delay: roundTrip / 2})
		for isForward, want := range map[bool]int{false: 4, true: 5} {
			began := time.Now()
			readAll(t, light, store.Request{Forward: isForward})
			if got := int(time.Since(began) / roundTrip); got != want {
				t.Errorf("forward %t: the query took %d round trips, want %d", isForward, got, want)
			}
		}
	})
}
