package relay

import (
	"context"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// The store gets a message's sender and time of arrival, even if the message has had to wait for the store.
func TestStoreGetsSenderAndArrivalTime(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				arrivals, resume := make(chan message.Arrival, 3), make(chan struct{})
				var sender, receiver *node
				sender, receiver = pair(t, Options{}, Options{Path: path, Store: func(ctx context.Context, env *message.Envelope) error {
					<-resume
					arrivals <- env.Arrival()
					receiver.Stored(ctx, env, nil)
					return nil
				}})

				before := time.Now().UnixNano()
				for i, from := range []*node{sender, sender, receiver} {
					if _, err := from.Publish(p2ptest.Deadline(t), topicA, sample(i, 10)); err != nil {
						t.Error(err)
					}
					receiver.seen[Validated].wait(t, "validated", min(i+1, 2))
				}
				resumed := time.Now().UnixNano()
				close(resume)

				for i, from := range []string{string(sender.host.ID()), string(sender.host.ID()), ""} {
					if a := <-arrivals; a.From != from || a.At < before || a.At > resumed {
						t.Errorf("message %d arrived at %d from %q, want %d to %d from %q", i, a.At, a.From, before, resumed, from)
					}
				}
			})
		})
	}
}
