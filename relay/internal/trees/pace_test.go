package trees

import (
	"strconv"
	"testing"
	"time"
)

// trickle simulates a node that lacks backlog messages. Its parent (the upstream peer in the tree) sends only one of
// them every 100 ms. An honest neighbour announces them all, and answers requests after roundTrip. trickle returns the
// time of the node's last request.
func trickle(t *testing.T, backlog int, roundTrip time.Duration) (lastAsked time.Duration) {
	r := New(maxDelay)
	missing := make(map[string]bool)
	arrive := func(now time.Duration, id string, from Peer) {
		if c := (Copy{ID: id, From: from, Label: 7}); missing[id] {
			r.Arrived(now, c)
		} else {
			r.Duplicate(now, c)
		}
		delete(missing, id)
	}
	for i := range backlog {
		missing[strconv.Itoa(i)] = true
		r.ReceivedHave(0, "honest", strconv.Itoa(i))
	}
	answers := make(map[time.Duration][]string) // message ids by arrival time
	for now := time.Duration(0); len(missing) > 0; now += minTickInterval {
		if now > 2*maxDelay {
			t.Fatalf("%d messages are still missing", len(missing))
		}
		for _, id := range answers[now] {
			arrive(now, id, "honest")
		}
		if now%(2*minTickInterval) == 0 {
			arrive(now, strconv.Itoa(backlog-1-int(now/(2*minTickInterval))), "parent")
		}
		for _, request := range r.Tick(now) {
			answers[now+roundTrip] = append(answers[now+roundTrip], request.IDs...)
			lastAsked = now
		}
	}
	return lastAsked
}

// A parent that feigns a slow link cannot stop the node from asking another neighbour. The requests go out within a few
// round trips if that neighbour is fast, and within maxDelay otherwise.
func TestTricklingParent(t *testing.T) {
	for _, c := range []struct {
		backlog           int
		roundTrip, latest time.Duration
	}{
		{1000, 100 * time.Millisecond, retryDelay},
		{10_000, 100 * time.Millisecond, retryDelay},
		{100, 300 * time.Millisecond, retryDelay + 3*300*time.Millisecond},
		{1000, time.Second, maxDelay},
	} {
		if got := trickle(t, c.backlog, c.roundTrip); got > c.latest {
			t.Errorf("%d messages, round trip %v: the last request was sent after %v, want at most %v", c.backlog, c.roundTrip, got, c.latest)
		}
	}
}
