package relay

import (
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

// Each accepted message is claimed exactly once, by markQueued or by takeAccepted. A closed intake accepts nothing.
func TestIntake(t *testing.T) {
	in := newIntake()
	if in.begin() {
		t.Error("a call began before the topic was open")
	}
	in.open()
	queued, left, late := new(pubsub.Message), new(pubsub.Message), new(pubsub.Message)
	if !in.begin() || !in.accept(queued) || !in.accept(left) {
		t.Fatal("an open intake accepts nothing")
	}
	if !in.markQueued(queued) || in.markQueued(queued) {
		t.Error("a message is not queued once")
	}
	in.close()
	if in.accept(late) || in.begin() {
		t.Error("a closed intake accepts messages")
	}
	in.end()
	if all, _ := in.takeAccepted(); len(all) != 1 || all[0] != left {
		t.Errorf("%d messages were left, want 1", len(all))
	}
	if in.markQueued(left) {
		t.Error("gossipsub may queue a message that was taken")
	}
}
