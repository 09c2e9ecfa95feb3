package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/message/pb"
)

// PubsubTopic is the pubsub topic on which this package's targets publish.
const PubsubTopic = "/waku/2/rs/0/0"

// Content topic and version of every generated message.
const (
	generatedContentTopic = "/waku/2/default-content/proto"
	workloadVersion       = 2
)

// A workload creates the messages of one run on demand, so that memory holds only those that are about to be sent.
type workload struct {
	contentTopics []string
	newMessage    messageSource
}

// A messageSource returns a new message with the given number. The caller owns the message. The payload may reuse the
// memory of buffer, which may be nil.
type messageSource func(number int, buffer []byte) *pb.WakuMessage

// workload returns a workload of n measured messages, followed by the warm-up messages. The timestamps of
// generated messages start at the time of the call.
func (o Options) workload(n, warmup int) workload {
	if o.Corpus != nil {
		return workload{contentTopics(o.Corpus.messages[:min(n+warmup, o.Corpus.Len())]), o.Corpus.replay(n + warmup)}
	}
	now := time.Now()
	measuredSource := generate(o.Seed, o.Profile, n, now, 0)
	warmupSource := generate(o.Seed, o.Profile, warmup, now, n)
	return workload{[]string{generatedContentTopic}, func(number int, buffer []byte) *pb.WakuMessage {
		if number < n {
			return measuredSource(number, buffer)
		}
		return warmupSource(number, buffer)
	}}
}

// messages returns the messages with the numbers from first to end-1.
func (w workload) messages(first, end int) []*pb.WakuMessage {
	messages := make([]*pb.WakuMessage, end-first)
	for i := range messages {
		messages[i] = w.newMessage(first+i, nil)
	}
	return messages
}

// withRecycledPayloads returns a workload whose message i overwrites the payload of message i-n, and so
// leaves no garbage. The target must be done with message i-n by then; see batchTarget.keepsMessages.
func (w workload) withRecycledPayloads(n int) workload {
	buffers := make([][]byte, n)
	return workload{w.contentTopics, func(number int, _ []byte) *pb.WakuMessage {
		m := w.newMessage(number, buffers[number%n])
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

// generate returns a source of n messages with the sizes of p, numbered from first. The messages depend only on
// the arguments. Two sources with the same seed and base share no message, payload or timestamp if their numbers do
// not overlap. That is why warm-up messages are numbered after the measured ones.
//
// Profile.counts decides how many messages have each size, and the seed shuffles their order. A payload is the
// message's number, 8 bytes big-endian, followed by incompressible bytes that depend only on the seed and the number.
// The timestamp is base + number nanoseconds. The field Meta is not set.
func generate(seed uint64, p Profile, n int, base time.Time, first int) messageSource {
	sizes := shuffledSizes(seed, p, n, first)
	return func(number int, buffer []byte) *pb.WakuMessage {
		size := sizes[number-first]
		return &pb.WakuMessage{
			Payload:      fillPayload(seed, number, slices.Grow(buffer[:0], size)[:size]),
			ContentTopic: generatedContentTopic,
			Version:      proto.Uint32(workloadVersion),
			Timestamp:    new(base.UnixNano() + int64(number)),
		}
	}
}

func shuffledSizes(seed uint64, p Profile, n, first int) []int {
	sizes := make([]int, 0, n)
	for i, count := range p.counts(n) {
		for range count {
			sizes = append(sizes, p.Sizes[i])
		}
	}
	shuffle := rand.New(rand.NewPCG(seed, uint64(first)))
	shuffle.Shuffle(n, func(i, j int) { sizes[i], sizes[j] = sizes[j], sizes[i] })
	return sizes
}

// fillPayload fills payload with number, followed by random bytes, and returns it. Each message has its own random
// stream, so that its bytes do not depend on the sizes of earlier messages.
func fillPayload(seed uint64, number int, payload []byte) []byte {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	binary.BigEndian.PutUint64(key[8:], uint64(number))
	binary.BigEndian.PutUint64(payload, uint64(number))
	_, _ = rand.NewChaCha8(key).Read(payload[payloadNumberBytes:])
	return payload
}
