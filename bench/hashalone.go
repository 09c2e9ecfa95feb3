package bench

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// hashAlone is a target that hashes each message and does nothing else with it. Its time is a lower bound for every
// path in the scenario micro.
type hashAlone struct {
	*deliveryTracker
	options NodeOptions

	// newBuffers makes the target hash each message in a newly allocated buffer, as a node in micro has to. This
	// measures the cache misses and garbage collections that the benchmark's own buffers add to a node's cost.
	newBuffers bool

	batch *batch
}

func newHashAlone(o NodeOptions) Target { return &hashAlone{options: o} }

func (h *hashAlone) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, h, messages)
}

func (h *hashAlone) open(_ context.Context, messages int, _ []string) error {
	h.deliveryTracker = newDeliveryTracker(messages, 0)
	return nil
}

func (h *hashAlone) load(b *batch) error {
	h.batch = b
	if !h.newBuffers {
		return nil
	}
	h.batch = &batch{first: b.first}
	for _, m := range b.messages {
		received, err := inNewBuffer(m)
		if err != nil {
			return err
		}
		h.batch.messages = append(h.batch.messages, received)
	}
	return nil
}

// inNewBuffer encodes m into a new buffer and returns a copy of m whose payload aliases that buffer.
//
//msgpath:uncounted outside the measurement
func inNewBuffer(m *pb.WakuMessage) (*pb.WakuMessage, error) {
	wire, err := encode(m)
	if err != nil {
		return nil, err
	}
	return message.Aliasing.Decode(wire)
}

func (h *hashAlone) Publish(_ context.Context, i int) error {
	_ = h.options.Hash.Sum(PubsubTopic, h.batch.message(i)) //msgpath:uncounted of a target that has no node
	return h.checkAndRecordArrival(0, Delivery{Index: i, At: time.Now()})
}

func (*hashAlone) keepsMessages() bool                      { return false }
func (*hashAlone) Flush(context.Context) error              { return nil }
func (*hashAlone) Nodes(context.Context) ([]Account, error) { return nil, nil }
func (*hashAlone) Losses() []string                         { return nil }
func (*hashAlone) Verify(context.Context) (int, error)      { return 0, nil }
func (*hashAlone) Close() error                             { return nil }
