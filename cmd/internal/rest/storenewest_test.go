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

// storeAndCommit stores a message for each timestamp, and waits until queries find them.
func (r *replica) storeAndCommit(t *testing.T, timestamps ...int64) {
	r.store(t, timestamps...)
	synctest.Sleep(time.Second)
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
				if len(want) <= 4 || !slices.Equal(got, want) || down != nil || spare.read.Load() != 0 {
					t.Errorf("got %d hashes without %v, and %d messages from the spare node; want all %d, and none",
						len(got), down, spare.read.Load(), len(want))
				}
			})
		})
	}
}

// The replica lists its own message only on the last page, and the message is stamped in the future.
func TestAForwardQueryReadsAllThatAReplicaHadStored(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		light, _, spare := equalReplicas(t)
		spare.storeAndCommit(t, time.Now().Add(time.Hour).UnixNano())
		if got, _ := readAll(t, light, store.Request{Forward: true}); len(got) != 5 || !slices.Equal(got, spare.hashes(t)) {
			t.Errorf("got %x, want the 5 of %x", got, spare.hashes(t))
		}
	})
}

// The replica has a message of its own before its Newest, and gets another during the query.
func TestAReplicaWithMessagesOfItsOwnIsReadToItsEnd(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		light, preferred, spare := equalReplicas(t)
		preferred.storeAndCommit(t, 6)
		spare.storeAndCommit(t, 5, 6)
		r := store.Request{Forward: true, IncludeData: true, Limit: 1}
		afterFirst := nextPosition(t, light, r, storePosition{})
		afterSecond := nextPosition(t, light, r, afterFirst)
		preferred.storeAndCommit(t, 8)
		spare.storeAndCommit(t, 7, 8)
		got, _ := readFrom(t, light, r, afterSecond)
		if want := spare.hashes(t)[2:]; len(want) != 6 || !slices.Equal(got, want) {
			t.Errorf("got %x, want the 6 of %x", got, want)
		}
	})
}

// The replica lacks the last stored message when it names its Newest. Its last page is the longer one all the same,
// because it catches up, and answers after both nodes have got one more message.
func TestALaggingReplicaDoesNotCutAQueryShort(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		light, preferred, spare := equalReplicas(t)
		preferred.storeAndCommit(t, 5)
		r := store.Request{Forward: true, Limit: 1}
		afterFirst := nextPosition(t, light, r, storePosition{})
		afterSecond := nextPosition(t, light, r, afterFirst)
		spare.onRead.Store(new(func() {
			time.Sleep(time.Second) // until the preferred node has answered
			preferred.store(t, 6)
			spare.store(t, 5, 6)
			time.Sleep(time.Second) // until both have committed
		}))
		r.Limit = 10
		got, _ := readFrom(t, light, r, afterSecond)
		if want := preferred.hashes(t)[2:]; len(want) != 4 || !slices.Equal(got, want) {
			t.Errorf("got %x, want the 4 of %x", got, want)
		}
	})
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
