package bench

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// hashOnlyTarget is a Target that hashes each message and does nothing else with it. Its time is a lower bound for the
// scenario Micro, in which one node processes messages without a network.
type hashOnlyTarget struct {
	*deliveryTracker
	options NodeOptions

	// newBuffers makes the target hash each message in a newly allocated buffer, as a node in Micro has to. This
	// measures the cache misses and garbage collections that the benchmark's own buffers add to a node's cost.
	newBuffers bool

	batch *batch
}

func newHashOnlyTarget(o NodeOptions) Target { return &hashOnlyTarget{options: o} }

func (h *hashOnlyTarget) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, h, messages)
}

func (h *hashOnlyTarget) open(_ context.Context, messages int, _ []string) error {
	h.deliveryTracker = newDeliveryTracker(messages, 0)
	return nil
}

func (h *hashOnlyTarget) load(b *batch) error {
	h.batch = b
	if !h.newBuffers {
		return nil
	}
	h.batch = &batch{first: b.first}
	for _, m := range b.messages {
		received, err := copyToNewBuffer(m)
		if err != nil {
			return err
		}
		h.batch.messages = append(h.batch.messages, received)
	}
	return nil
}

// copyToNewBuffer encodes m into a new buffer and returns a copy of m whose payload aliases that buffer.
//
//msgpath:uncounted outside the measurement
func copyToNewBuffer(m *pb.WakuMessage) (*pb.WakuMessage, error) {
	wire, err := encode(m)
	if err != nil {
		return nil, err
	}
	return message.Aliasing.Decode(wire)
}

func (h *hashOnlyTarget) Publish(_ context.Context, i int) error {
	_ = h.options.Hash.Sum(PubsubTopic, h.batch.message(i)) //msgpath:uncounted of a target that has no node
	return h.checkAndRecordArrival(0, Delivery{Index: i, At: time.Now()})
}

func (*hashOnlyTarget) keepsMessages() bool                      { return false }
func (*hashOnlyTarget) Flush(context.Context) error              { return nil }
func (*hashOnlyTarget) Nodes(context.Context) ([]Account, error) { return nil, nil }
func (*hashOnlyTarget) Losses() []string                         { return nil }
func (*hashOnlyTarget) Verify(context.Context) (int, error)      { return 0, nil }
func (*hashOnlyTarget) Close() error                             { return nil }
