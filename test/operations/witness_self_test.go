package operations

import (
	"errors"
	"testing"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

func TestWitness(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		name          string
		arrival       message.Arrival
		missing, late int
	}{
		{"gossip", message.Arrival{At: now.UnixNano(), From: "peer"}, 0, 0},
		{"late gossip", message.Arrival{At: now.Add(2 * time.Second).UnixNano(), From: "peer"}, 0, 1},
		{"own message", message.Arrival{At: now.UnixNano()}, 1, 0},
		{"sync", message.Arrival{}, 1, 0},
	} {
		m := new(ledger).message(20, now)
		env, err := message.Seal(counters.Set{}, message.Format{}, "topic", m, counters.Site{})
		if err != nil {
			t.Fatal(err)
		}
		env.SetArrival(tt.arrival)
		w := newWitness(time.Second)
		if err := errors.Join(w.validate(t.Context(), env), w.deliver(t.Context(), env), w.deliver(t.Context(), env)); err != nil {
			t.Fatal(err)
		}
		missing := w.missing([]message.Hash{message.Blake3.Sum("topic", m)})
		if missing != tt.missing || w.late != tt.late || w.repeated != 1 {
			t.Errorf("%s: %d missing, %d late, %d repeated; want %d, %d, 1", tt.name, missing, w.late, w.repeated, tt.missing, tt.late)
		}
	}
}
