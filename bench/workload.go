package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/message/pb"
)

// Topics and version of every workload message.
const (
	ContentTopic = "/waku/2/default-content/proto"
	PubsubTopic  = "/waku/2/rs/0/0"

	workloadVersion = 2
)

// A workload makes the messages of one run on demand, so that memory holds only the slice
// that is being sent.
type workload struct {
	contentTopics []string
	message       source
}

// A source makes one message, which is the caller's own. It may build the payload in spare.
type source func(number int, spare []byte) *pb.WakuMessage

// workload returns n measured messages, followed by the warm-up messages. Generated messages
// have the time of the call.
func (o Options) workload(n, warmup int) workload {
	if o.Corpus != nil {
		return workload{contentTopics(o.Corpus.messages[:min(n+warmup, o.Corpus.Len())]), o.Corpus.replay(n + warmup)}
	}
	now := time.Now()
	measured, warming := generate(o.Seed, o.Profile, n, now, 0), generate(o.Seed, o.Profile, warmup, now, n)
	return workload{[]string{ContentTopic}, func(number int, spare []byte) *pb.WakuMessage {
		if number < n {
			return measured(number, spare)
		}
		return warming(number, spare)
	}}
}

// messages returns the messages with the numbers from first to end-1.
func (w workload) messages(first, end int) []*pb.WakuMessage {
	messages := make([]*pb.WakuMessage, end-first)
	for i := range messages {
		messages[i] = w.message(first+i, nil)
	}
	return messages
}

// recycling returns a workload whose message i overwrites the payload of message i-n, and so
// leaves no garbage. It is for targets that keep nothing of the messages themselves.
func (w workload) recycling(n int) workload {
	buffers := make([][]byte, n)
	return workload{w.contentTopics, func(number int, _ []byte) *pb.WakuMessage {
		m := w.message(number, buffers[number%n])
		buffers[number%n] = m.GetPayload()
		return m
	}}
}

func contentTopics(messages []*pb.WakuMessage) (topics []string) {
	for _, m := range messages {
		topics = append(topics, m.GetContentTopic())
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// newWorkload returns all messages of generate at once.
func newWorkload(seed uint64, p Profile, n int, base time.Time, first int) []*pb.WakuMessage {
	return workload{message: generate(seed, p, n, base, first)}.messages(first, first+n)
}

// generate defines n messages of p's sizes, numbered from first on. It depends on its
// arguments alone. Two workloads of the same seed and base with other numbers share no
// message, payload or timestamp: warm-up messages have the numbers from n on.
//
// The number of messages of each size is exact, by largest remainder; their order is
// shuffled with the seed. A payload is the number, 8 bytes big-endian, followed by bytes that
// do not compress and depend on seed and number only. The timestamp is base plus number
// nanoseconds. There is no meta.
func generate(seed uint64, p Profile, n int, base time.Time, first int) source {
	sizes := shuffledSizes(seed, p, n, first)
	return func(number int, spare []byte) *pb.WakuMessage {
		size := sizes[number-first]
		return &pb.WakuMessage{
			Payload:      fillPayload(seed, number, slices.Grow(spare[:0], size)[:size]),
			ContentTopic: ContentTopic,
			Version:      proto.Uint32(workloadVersion),
			Timestamp:    proto.Int64(base.UnixNano() + int64(number)),
		}
	}
}

func shuffledSizes(seed uint64, p Profile, n, firstIndex int) []int {
	sizes := make([]int, 0, n)
	for i, count := range p.counts(n) {
		for range count {
			sizes = append(sizes, p.Sizes[i])
		}
	}
	shuffle := rand.New(rand.NewPCG(seed, uint64(firstIndex)))
	shuffle.Shuffle(n, func(i, j int) { sizes[i], sizes[j] = sizes[j], sizes[i] })
	return sizes
}

// fillPayload gives each message a stream of its own, so that its bytes do not
// depend on the sizes of those before it.
func fillPayload(seed uint64, index int, payload []byte) []byte {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	binary.BigEndian.PutUint64(key[8:], uint64(index))
	binary.BigEndian.PutUint64(payload, uint64(index))
	_, _ = rand.NewChaCha8(key).Read(payload[indexSize:])
	return payload
}
