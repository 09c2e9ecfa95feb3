package confirm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/message"
)

// A stream of the confirmation protocol carries one request and its answer. Numbers are unsigned varints.
//
//	request = 1 count (timestamp hash)*                  which of these are stored? timestamp: 8 bytes, big-endian
//	        | 2 count (length topic length message)*     store these
//	answer  = 0 stored* text                             one byte, 0 or 1, for each; text: why one was refused
//	        | 1 text                                     why the node confirms nothing now
//
// The text ends with the stream.
const (
	requestHeld  = 1
	requestStore = 2

	answerStored   = 0
	answerDeclined = 1

	maxAsked      = 4096 // keys in a request
	maxResent     = 256  // messages in a request
	maxText       = 512  // bytes
	maxTopicBytes = 1024 // as in store-sync, by which a consumer fetches the message

	step = 10 * time.Second // for a question and its answer, and for each message
)

// Protocol names the hash, so that nodes that would not know each other's messages do not agree on it.
func Protocol(hash message.Algorithm) protocol.ID {
	return protocol.ID("/msgpath/confirm/1.0.0/" + hash.String())
}

func appendKey(b []byte, k message.Key) []byte {
	return append(binary.BigEndian.AppendUint64(b, uint64(k.Timestamp)), k.Hash[:]...)
}

func readKey(r io.Reader) (message.Key, error) {
	var b [8 + len(message.Hash{})]byte
	_, err := io.ReadFull(r, b[:])
	return message.Key{Timestamp: int64(binary.BigEndian.Uint64(b[:])), Hash: message.Hash(b[8:])}, err
}

func readNumber(r *bufio.Reader, limit int) (int, error) {
	n, err := binary.ReadUvarint(r)
	if err == nil && n > uint64(limit) {
		return 0, fmt.Errorf("%d is over the limit of %d", n, limit)
	}
	return int(n), err
}

// errOversized is the error of readField for a field that it has passed over.
var errOversized = errors.New("it is larger than this node's limits allow")

func writeField(w *bufio.Writer, field []byte) error {
	_, _ = w.Write(binary.AppendUvarint(nil, uint64(len(field)))) // the next write returns its error
	_, err := w.Write(field)
	return err
}

// readField reads a length and as many bytes. It passes over more than limit, so that the sender's other
// messages are still read.
func readField(r *bufio.Reader, limit int) ([]byte, error) {
	n, err := readNumber(r, 1<<30)
	if err != nil {
		return nil, err
	}
	if n > limit {
		if _, err := r.Discard(n); err != nil {
			return nil, err
		}
		return nil, errOversized
	}
	field := make([]byte, n)
	_, err = io.ReadFull(r, field)
	return field, err
}

func encodeAnswer(kind byte, stored []bool, why error) []byte {
	b := append(make([]byte, 0, 1+len(stored)), kind)
	for _, s := range stored {
		if b = append(b, 0); s {
			b[len(b)-1] = 1
		}
	}
	if why != nil {
		text := why.Error()
		b = append(b, text[:min(len(text), maxText)]...)
	}
	return b
}

// readAnswer returns the answer for count messages. The error is also that of a peer that has declined.
func readAnswer(r io.Reader, count int) (stored []bool, text string, err error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(1+count+maxText)))
	switch {
	case err != nil:
		return nil, "", err
	case len(b) > 0 && b[0] == answerDeclined:
		return nil, "", errors.New(strings.ToValidUTF8(string(b[1:]), "?"))
	case len(b) <= count || b[0] != answerStored:
		return nil, "", errors.New("malformed answer")
	}
	for _, s := range b[1 : 1+count] {
		stored = append(stored, s == 1)
	}
	return stored, strings.ToValidUTF8(string(b[1+count:]), "?"), nil
}
