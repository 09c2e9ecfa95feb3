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

// Both replicas have the messages 1 to 4, so the backlog at the second page is 2 to 4. More arrive after that page.
func TestMessagesThatArriveAfterTheBacklog(t *testing.T) {
	for name, tt := range map[string]struct {
		atPreferred, atSpare []int64
		wantNamed            bool
	}{
		"as many as in the backlog":                    {[]int64{5, 6, 7}, []int64{5, 6, 7}, false},
		"more than in the backlog":                     {[]int64{5, 6, 7, 8}, []int64{5, 6, 7, 8}, true},
		"more, and the preferred node lacks the first": {[]int64{6, 7, 8, 9}, []int64{5, 6, 7, 8, 9}, false},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				light, preferred, spare := equalReplicas(t)
				r := store.Request{Forward: true, IncludeData: true, Limit: 1}
				afterFirst := nextPosition(t, light, r, storePosition{})
				afterSecond := nextPosition(t, light, r, afterFirst)
				preferred.storeAndCommit(t, tt.atPreferred...)
				spare.storeAndCommit(t, tt.atSpare...)
				got, down := readFrom(t, light, r, afterSecond)
				if want := spare.hashes(t)[2:]; len(got) != 2+len(tt.atSpare) || !slices.Equal(got, want) {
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
