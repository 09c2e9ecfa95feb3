package lightpush

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/internal/wire"
)

// Fields of 3.0.0.
const (
	fieldPubsubTopic = 20
	fieldMessage     = 21
	fieldPeerCount   = 12
)

// Fields of 2.0.0-beta1: of the frame in both directions, of its request and of its response.
const (
	fieldLegacyRequest  = 2
	fieldLegacyResponse = 3

	fieldLegacyTopic   = 1
	fieldLegacyMessage = 2

	fieldLegacySuccess = 1
	fieldLegacyInfo    = 2
)

// A request is the same in both versions.
type request struct {
	id      string
	topic   *string // nil: absent
	message []byte  // encoded; a slice of the frame
}

// A response is one of 3.0.0. 2.0.0-beta1 has less.
type response struct {
	wire.Status
	peers int
}

func (r request) encode() []byte {
	b := wire.AppendBytes(nil, wire.FieldRequestID, r.id)
	if r.topic != nil {
		b = wire.AppendBytes(b, fieldPubsubTopic, *r.topic)
	}
	return wire.AppendBytes(b, fieldMessage, r.message)
}

func (r request) encodeLegacy() []byte {
	b := wire.AppendBytes(nil, wire.FieldRequestID, r.id)
	b = wire.AppendHead(b, fieldLegacyRequest, wire.SizeBytes(fieldLegacyTopic, len(*r.topic))+wire.SizeBytes(fieldLegacyMessage, len(r.message)))
	b = wire.AppendBytes(b, fieldLegacyTopic, *r.topic)
	return wire.AppendBytes(b, fieldLegacyMessage, r.message)
}

// decodeRequest decodes a request of 3.0.0. With an error, which wraps wire.ErrMalformed, the id is
// wire.UnknownID unless it came before the fault.
func decodeRequest(b []byte) (r request, err error) {
	err = r.scan(b, func(f wire.Field) error { return r.take(f, fieldPubsubTopic, fieldMessage) })
	return r, err
}

// decodeLegacyRequest is decodeRequest for 2.0.0-beta1, which has no autosharding.
func decodeLegacyRequest(b []byte) (r request, err error) {
	err = r.scan(b, func(f wire.Field) error {
		if !f.IsBytes(fieldLegacyRequest) {
			return nil
		}
		return wire.Scan(f.Bytes, func(f wire.Field) error { return r.take(f, fieldLegacyTopic, fieldLegacyMessage) })
	})
	if err == nil && r.topic == nil {
		err = fmt.Errorf("%w: no pubsub topic", wire.ErrMalformed)
	}
	return r, err
}

// scan takes the request id from b, leaves the other fields to take, and checks that the required
// ones were there.
func (r *request) scan(b []byte, take func(wire.Field) error) error {
	r.id = wire.UnknownID
	hasID := false
	err := wire.Scan(b, func(f wire.Field) error {
		if !f.IsBytes(wire.FieldRequestID) {
			return take(f)
		}
		id, err := f.Text()
		if err == nil {
			r.id, hasID = id, true
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case !hasID:
		return fmt.Errorf("%w: no request id", wire.ErrMalformed)
	case r.message == nil:
		return fmt.Errorf("%w: no message", wire.ErrMalformed)
	}
	return nil
}

func (r *request) take(f wire.Field, topic, message protowire.Number) error {
	switch {
	case f.IsBytes(topic):
		text, err := f.Text()
		r.topic = &text
		return err
	case f.IsBytes(message) && r.message != nil: // protobuf would merge them, nwaku takes the last
		return fmt.Errorf("%w: a second message", wire.ErrMalformed)
	case f.IsBytes(message):
		r.message = f.Bytes
	}
	return nil
}

func (r response) encode() []byte {
	b := r.Append(nil)
	if r.Code == StatusOK {
		b = wire.AppendVarint(b, fieldPeerCount, uint64(r.peers))
	}
	return b
}

func (r response) encodeLegacy() []byte {
	info := strings.ToValidUTF8(r.Desc, "?")
	switch r.Code {
	case StatusTooManyRequests:
		info = descRateLimited
	case StatusTopicNotServed: // nwaku tries to publish, and finds no peer
		info = descNoPeers + ": " + info
	}
	inner := wire.AppendVarint(nil, fieldLegacySuccess, protowire.EncodeBool(r.Code == StatusOK))
	inner = wire.AppendBytes(inner, fieldLegacyInfo, info)
	return wire.AppendBytes(wire.AppendBytes(nil, wire.FieldRequestID, r.RequestID), fieldLegacyResponse, inner)
}

func decodeResponse(b []byte) (r response, err error) {
	err = wire.Scan(b, func(f wire.Field) error {
		if f.IsVarint(fieldPeerCount) {
			r.peers = int(int32(f.Varint))
		}
		return r.Take(f)
	})
	if err == nil && r.Code == StatusOK && r.peers <= 0 { // as nwaku's client does
		r.Code, r.Desc = StatusNoPeers, descNoPeers
	}
	return r, err
}

// decodeLegacyResponse derives a status code from the words of nwaku and go-waku.
func decodeLegacyResponse(b []byte) (r response, err error) {
	found, success := false, false
	err = wire.Scan(b, func(f wire.Field) (err error) {
		if f.IsBytes(wire.FieldRequestID) {
			r.RequestID, err = f.Text()
		}
		if !f.IsBytes(fieldLegacyResponse) {
			return err
		}
		found = true
		return wire.Scan(f.Bytes, func(f wire.Field) error {
			switch {
			case f.IsVarint(fieldLegacySuccess):
				success = f.Varint != 0
			case f.IsBytes(fieldLegacyInfo):
				r.Desc = f.Prose()
			}
			return nil
		})
	})
	switch {
	case err != nil:
	case !found:
		err = fmt.Errorf("%w: no response", wire.ErrMalformed)
	case success:
		r.Code = StatusOK
	case r.Desc == descRateLimited || r.Desc == "exceeds the rate limit":
		r.Code = StatusTooManyRequests
	case strings.HasPrefix(r.Desc, descNoPeers):
		r.Code = StatusNoPeers
	default:
		r.Code = StatusUnavailable
	}
	return r, err
}
