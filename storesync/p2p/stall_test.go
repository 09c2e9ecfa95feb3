package p2p

import (
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// The peer of a stalledPair has numBad messages that the other side does not store, and then numGood that it would.
const (
	numBad, numGood = 200, 5
	fewRefusals     = 20
	smallMessage    = 500 // bytes
)

// stalledPair returns a pair whose side by stops fetching, and the log of that side. cause is the attribute of the
// warning that counts the bad messages.
func stalledPair(t *testing.T, by Side, cause string) (*pair, p2ptest.Log) {
	var stores [numSides]*memStore
	mine, theirs := newStore().join(topic), storeOf(numBad, numBad+numGood).join(topic)
	stores[by], stores[1-by] = mine, theirs
	for i := range numBad {
		m := numbered(i)
		m.Payload = append(m.Payload, make([]byte, smallMessage)...)
		theirs.put(m)
	}
	p := newPair(t, stores[Began], stores[Answered], Options{})
	log := make(p2ptest.Log, 1000)
	o := &p.syncers[by].opts
	o.Refusals, o.Logger = fewRefusals, slog.New(log)
	if cause == "too_large" {
		o.Format.Limits.MaxSize = smallMessage
	}
	acceptErr := map[string]error{"rejected": ErrRefused, "failed": errDisk}[cause]
	mine.accept = func(env *message.Envelope) (bool, error) {
		if len(env.Bytes()) > smallMessage {
			return true, acceptErr
		}
		return true, nil
	}
	p.restart(by, mine)
	return p, log
}

// stallWarnings empties log, and returns the attributes of each warning about a peer at Options.Refusals.
func stallWarnings(log p2ptest.Log) (warnings []map[string]string) {
	for len(log) > 0 {
		r := <-log
		if r.Level != slog.LevelWarn || !strings.Contains(r.Message, "leaves gaps") {
			continue
		}
		attrs := make(map[string]string)
		for a := range r.Attrs {
			attrs[a.Key] = a.Value.String()
		}
		warnings = append(warnings, attrs)
	}
	return warnings
}

// The side that has stopped fetching names the peer and the cause, and does not repeat that for every session.
func TestStallWarning(t *testing.T) {
	for by, remote := range [numSides]peer.ID{Began: "b", Answered: "a"} {
		for _, cause := range []string{"rejected", "too_large", "failed"} {
			t.Run(fmt.Sprint(Side(by), "/", cause), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p, log := stalledPair(t, Side(by), cause)
					want := map[string]string{"peer": remote.String(), "rejected": "0", "too_large": "0", "failed": "0"}
					want[cause] = fmt.Sprint(fewRefusals)
					for _, sessions := range []string{"1", "3"} { // the second warning counts the sessions without one
						for range 3 {
							p.sync()
						}
						want["sessions"] = sessions
						if got := stallWarnings(log); len(got) != 1 || !maps.Equal(got[0], want) {
							t.Fatalf("got the warnings %v, want one with %v", got, want)
						}
						time.Sleep(time.Minute)
					}
				})
			})
		}
	}
}

// A restart alone does not get past the refused messages. A higher limit does, and ends the warnings.
func TestStallRemedies(t *testing.T) {
	raiseRefusals := func(o *Options) { o.Refusals = numBad + numGood }
	for name, c := range map[string]struct {
		cause      string
		change     func(*Options)
		wantStored int
	}{
		"restart":                  {"rejected", func(*Options) {}, 0},
		"more refusals":            {"rejected", raiseRefusals, numGood},
		"more refusals, too large": {"too_large", raiseRefusals, numGood},
		"larger messages": {
			"too_large", func(o *Options) { o.Format.Limits.MaxSize = 2 * smallMessage }, numBad + numGood,
		},
	} {
		for by := range numSides {
			t.Run(fmt.Sprint(name, "/", by), func(t *testing.T) {
				p, log := stalledPair(t, by, c.cause)
				p.sync()
				if len(stallWarnings(log)) == 0 {
					t.Fatal("no warning before the change")
				}
				c.change(&p.syncers[by].opts)
				p.restart(by, p.stores[by])
				p.sync()
				p.sync()
				stored, warned := len(p.stores[by].keys()), len(stallWarnings(log)) > 0
				if stored != c.wantStored || warned != (c.wantStored == 0) {
					t.Errorf("stored %d messages, want %d; warned: %v", stored, c.wantStored, warned)
				}
			})
		}
	}
}

// No warning is due if Options.Refusals is reached but no message is left, or if a sweep gets past the refused ones.
func TestNoStallWarning(t *testing.T) {
	refusing := newStore().join(topic)
	refusing.refuseFrom(0)
	for name, stores := range map[string][numSides]*memStore{
		"nothing is left": {refusing, storeOf(0, fewRefusals).join(topic)},
		"sweep":           {newStore().join(topic), newStore().fill("other", 0, 5*fewRefusals)},
	} {
		t.Run(name, func(t *testing.T) {
			log := make(p2ptest.Log, 1000)
			o := Options{Refusals: fewRefusals, batch: 1, Logger: slog.New(log)}
			p := newPair(t, stores[Began], stores[Answered], o)
			for sessions := 0; p.sync().More; sessions++ {
				if sessions == 40 {
					t.Fatalf("no end after %d sessions", sessions)
				}
			}
			if refused := p.syncers[Began].Stats().Refused; refused < fewRefusals {
				t.Errorf("%d messages were refused, want at least %d", refused, fewRefusals)
			}
			if got := stallWarnings(log); len(got) > 0 {
				t.Errorf("got the warnings %v", got)
			}
		})
	}
}
