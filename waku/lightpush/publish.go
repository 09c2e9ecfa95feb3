package lightpush

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/wire"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/waku"
)

// Fields of WakuMessage.
const (
	fieldPayload      = 1
	fieldContentTopic = 2
	fieldTimestamp    = 10
)

// publish relays the message of a request, and returns to how many peers.
func (s *Server) publish(ctx context.Context, req request) (peers int, err error) {
	env, err := s.envelope(req)
	if err != nil {
		return 0, err
	}
	m, err := env.Message(siteServer)
	if err != nil {
		return 0, err
	}
	if len(m.GetPayload()) == 0 {
		return 0, message.ErrNoPayload
	}
	peers, err = s.relay.Submit(ctx, env)
	if errors.Is(err, relay.ErrDuplicate) {
		return peers, nil
	}
	return peers, err
}

// envelope returns the message of a request on its pubsub topic, with a timestamp, and not decoded:
// an Envelope's topic and bytes are fixed before its one decode.
func (s *Server) envelope(req request) (*message.Envelope, error) {
	var contentTopic []byte
	stamped := false
	err := wire.Scan(req.message, func(f wire.Field) error {
		switch {
		case f.IsBytes(fieldContentTopic):
			contentTopic = f.Bytes
		case f.IsVarint(fieldTimestamp):
			stamped = f.Varint != 0
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	topic, err := s.topic(req.topic, contentTopic)
	if err != nil {
		return nil, err
	}
	env := s.relay.Wrap(topic, req.message)
	if !stamped {
		env = s.relay.Wrap(topic, stamp(env.Counts(), req.message, s.opts.Now().UnixNano()))
	}
	return env, nil
}

// topic returns the pubsub topic that a request has named, or else the shard of its content topic.
func (s *Server) topic(named *string, contentTopic []byte) (string, error) {
	if named != nil {
		if strings.TrimSpace(*named) == "" {
			return "", refuse(StatusBadRequest, "the pubsub topic is blank")
		}
		return *named, nil
	}
	shard, err := waku.Autoshard(string(contentTopic), s.opts.Cluster, s.opts.NetworkShards)
	switch {
	case errors.Is(err, waku.ErrGeneration):
		return "", refuse(StatusInternal, "%v", err)
	case err != nil:
		return "", refuse(StatusInvalidMessage, "no pubsub topic: %v", err)
	}
	return shard.Topic(), nil
}

// stamp returns a copy of a well-formed message with a timestamp at its end, in place of any that it had.
func stamp(counts counters.Set, data []byte, now int64) []byte {
	b := make([]byte, 0, len(data)+protowire.SizeTag(fieldTimestamp)+protowire.SizeVarint(protowire.EncodeZigZag(now)))
	for len(data) > 0 {
		num, typ, n := protowire.ConsumeField(data) //msgpath:uncounted walks over tags and decodes nothing
		if num != fieldTimestamp || typ != protowire.VarintType {
			b = append(b, data[:n]...)
		}
		data = data[n:]
	}
	b = wire.AppendVarint(b, fieldTimestamp, protowire.EncodeZigZag(now))
	if counters.Enabled {
		counters.Encode(counts, siteServer, len(b))
	}
	return b
}
