package store

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/internal/p2p/wire"
	"github.com/msgpath/msgpath/message"
)

// Fields of StoreQueryRequest.
const (
	fieldIncludeData   = 2
	fieldPubsubTopic   = 10
	fieldContentTopics = 11
	fieldStart         = 12
	fieldEnd           = 13
	fieldHashes        = 20
	fieldCursor        = 51 // the response uses the same number
	fieldForward       = 52
	fieldLimit         = 53
)

func encodeRequest(id string, r Request) []byte {
	b := wire.AppendBytes(nil, wire.FieldRequestID, id)
	b = wire.AppendVarint(b, fieldIncludeData, protowire.EncodeBool(r.IncludeData))
	if r.PubsubTopic != "" {
		b = wire.AppendBytes(b, fieldPubsubTopic, r.PubsubTopic)
	}
	for _, topic := range r.ContentTopics {
		b = wire.AppendBytes(b, fieldContentTopics, topic)
	}
	if r.Start != nil {
		b = wire.AppendVarint(b, fieldStart, protowire.EncodeZigZag(*r.Start))
	}
	if r.End != nil {
		b = wire.AppendVarint(b, fieldEnd, protowire.EncodeZigZag(*r.End))
	}
	for _, hash := range r.Hashes {
		b = wire.AppendBytes(b, fieldHashes, hash[:])
	}
	if r.Cursor != nil {
		b = wire.AppendBytes(b, fieldCursor, r.Cursor[:])
	}
	b = wire.AppendVarint(b, fieldForward, protowire.EncodeBool(r.Forward))
	if r.Limit > 0 {
		b = wire.AppendVarint(b, fieldLimit, r.Limit)
	}
	return b
}

// decodeRequest returns a request and its id. An error wraps wire.ErrMalformed. The id is then
// wire.UnknownID, unless it was decoded before the error.
func decodeRequest(b []byte) (id string, r Request, err error) {
	id = wire.UnknownID
	hasID := false
	err = wire.Scan(b, func(f wire.Field) error {
		if !f.IsBytes(wire.FieldRequestID) {
			return r.decodeField(f)
		}
		text, err := f.Text()
		if err == nil {
			id, hasID = text, true
		}
		return err
	})
	if err == nil && !hasID {
		err = fmt.Errorf("%w: no request id", wire.ErrMalformed)
	}
	return id, r, err
}

// decodeField stores the protobuf field f in the matching field of r, and ignores unknown fields.
func (r *Request) decodeField(f wire.Field) (err error) {
	switch {
	case f.IsVarint(fieldIncludeData):
		r.IncludeData = f.Varint != 0
	case f.IsBytes(fieldPubsubTopic):
		r.PubsubTopic, err = f.Text()
	case f.IsBytes(fieldContentTopics):
		var topic string
		topic, err = f.Text()
		r.ContentTopics = append(r.ContentTopics, topic)
	case f.IsVarint(fieldStart):
		r.Start = new(protowire.DecodeZigZag(f.Varint))
	case f.IsVarint(fieldEnd):
		r.End = new(protowire.DecodeZigZag(f.Varint))
	case f.IsBytes(fieldHashes):
		var hash message.Hash
		hash, err = decodeHash(f)
		r.Hashes = append(r.Hashes, hash)
	case f.IsBytes(fieldCursor):
		r.Cursor = new(message.Hash)
		*r.Cursor, err = decodeHash(f)
	case f.IsVarint(fieldForward):
		r.Forward = f.Varint != 0
	case f.IsVarint(fieldLimit):
		r.Limit = f.Varint
	}
	return err
}

func decodeHash(f wire.Field) (h message.Hash, err error) {
	if len(f.Bytes) != len(h) {
		return h, fmt.Errorf("%w: invalid hash length: field %d has %d bytes, want %d", wire.ErrMalformed, f.Number, len(f.Bytes), len(h))
	}
	return message.Hash(f.Bytes), nil
}
