package message

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/msgpath/msgpath/message/pb"
)

// Default limits, in bytes. The Waku network has the same limits (RFC 14, RFC 64).
const (
	DefaultMaxSize = 150 * 1024 // largest encoded message
	DefaultMaxMeta = 64         // largest meta field
)

// Reasons to refuse a message. An error that wraps ErrTooLarge or ErrMetaTooLong gives the
// size and the limit, and an error that wraps ErrInvalidTopic quotes the topic.
var (
	ErrTooLarge       = errors.New("encoded message is too large")
	ErrMetaTooLong    = errors.New("meta is too long")
	ErrNoContentTopic = errors.New("no content topic")
	ErrInvalidTopic   = errors.New("topic is not valid UTF-8") // content topic or pubsub topic
)

// ErrNoPayload is the error with which other packages refuse a message with an empty payload, on a network
// that forbids such messages. This package never returns it: [Limits] allow an empty payload.
var ErrNoPayload = errors.New("payload is empty")

// Limits are the limits of the messages that a node accepts and publishes. The zero
// value means the defaults.
type Limits struct {
	MaxSize int // largest encoded message in bytes; 0: DefaultMaxSize
	MaxMeta int // largest meta in bytes; 0: DefaultMaxMeta
}

// Validate reports everything wrong with l.
func (l Limits) Validate() error {
	var errs []error
	if l.MaxSize < 0 {
		errs = append(errs, fmt.Errorf("message: limits: MaxSize %d is negative", l.MaxSize))
	}
	if l.MaxMeta < 0 {
		errs = append(errs, fmt.Errorf("message: limits: MaxMeta %d is negative", l.MaxMeta))
	}
	return errors.Join(errs...)
}

// checkSize returns an error if an encoded message of size bytes is too large. It is
// separate from checkFields, so that an oversized message is refused before it is decoded.
func (l Limits) checkSize(size int) error {
	limit := l.MaxSize
	if limit == 0 {
		limit = DefaultMaxSize
	}
	if size > limit {
		return fmt.Errorf("message: %w: %d bytes, limit %d", ErrTooLarge, size, limit)
	}
	return nil
}

// checkFields returns an error if m's meta is too long, if m has no content topic, or if
// the content topic or the pubsub topic is not UTF-8.
func (l Limits) checkFields(topic string, m *pb.WakuMessage) error {
	limit := l.MaxMeta
	if limit == 0 {
		limit = DefaultMaxMeta
	}
	switch {
	case len(m.GetMeta()) > limit:
		return fmt.Errorf("message: %w: %d bytes, limit %d", ErrMetaTooLong, len(m.GetMeta()), limit)
	case m.GetContentTopic() == "":
		return fmt.Errorf("message: %w", ErrNoContentTopic)
	case !utf8.ValidString(m.GetContentTopic()):
		return fmt.Errorf("message: content %w: %.64q", ErrInvalidTopic, m.GetContentTopic())
	case !utf8.ValidString(topic):
		return fmt.Errorf("message: pubsub %w: %.64q", ErrInvalidTopic, topic)
	}
	return nil
}
