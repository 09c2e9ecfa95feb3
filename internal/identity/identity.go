package identity

import (
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// An ID is equal for two messages only if they are the same.
type ID struct {
	Hash                         message.Hash
	topic, payload, contentTopic uint32 // lengths
}

// Of returns the ID of a message with this hash on a pubsub topic.
func Of(hash message.Hash, topic string, m *pb.WakuMessage) ID {
	return ID{hash, uint32(len(topic)), uint32(len(m.GetPayload())), uint32(len(m.GetContentTopic()))}
}
