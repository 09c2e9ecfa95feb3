package bench

import (
	"context"

	"github.com/msgpath/msgpath/message/pb"
)

// A streamer is a Target that can take its messages one slice at a time. All targets of this
// package are; any other gets the whole workload in Start.
type streamer interface {
	// open is Start for a run of so many messages, none of which is loaded yet.
	open(ctx context.Context, messages int, contentTopics []string) error
	// load replaces the messages that can be published. None is in flight.
	load(*batch) error
	// keepsMessages reports whether the messages of a batch may be read after the next is loaded.
	keepsMessages() bool
}

// startWhole implements [Target.Start].
func startWhole(ctx context.Context, t streamer, messages []*pb.WakuMessage) error {
	if err := t.open(ctx, len(messages), contentTopics(messages)); err != nil {
		return err
	}
	return t.load(newBatch(0, messages))
}

// A batch is messages with consecutive numbers.
type batch struct {
	first    int
	messages []*pb.WakuMessage
	numbers  *Numbers
}

func newBatch(first int, messages []*pb.WakuMessage) *batch {
	return &batch{first, messages, NewNumbers(messages)}
}

func (b *batch) message(number int) *pb.WakuMessage { return b.messages[number-b.first] }

// number identifies a message that arrived. All messages of earlier batches were delivered
// before this one was loaded, so a message that is not in it is a fault.
func (b *batch) number(m *pb.WakuMessage) (number int, ok bool) {
	i, ok := b.numbers.Of(m)
	return b.first + i, ok
}
