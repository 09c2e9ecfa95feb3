package relay

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

func TestLateGraftsFollowTheLastGreeting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		sent := make(chan string, 3)
		g := newLateGrafts(func(p peer.ID) { sent <- fmt.Sprint(string(p), " after ", time.Since(began)) })
		g.postpone("a")
		g.postpone("b")
		time.Sleep(30 * time.Second)
		g.postpone("a")
		time.Sleep(time.Hour)
		got := []string{<-sent, <-sent}
		if want := []string{"b after 1m0s", "a after 1m30s"}; !slices.Equal(got, want) {
			t.Errorf("sent to %q, want %q", got, want)
		}
		if len(sent) > 0 || len(g.timers) > 0 {
			t.Errorf("%d more were sent, and %d timers are left", len(sent), len(g.timers))
		}
	})
}

func TestLateGraftsEndWithTheRelay(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Network: NetworkWaku})
		n.lateGrafts.send = func(p peer.ID) { t.Errorf("GRAFTs from %s the end were sent", string(p)) }
		n.lateGrafts.postpone("before")
		n.closeAndCheck()
		n.lateGrafts.postpone("after")
		time.Sleep(2 * time.Minute)
	})
}
