package message

import (
	"sync"

	"github.com/zeebo/blake3"
	"google.golang.org/protobuf/encoding/protowire"
)

// A PayloadDigest stands for the payload in a message's hash, with [Blake3], and in its
// gossip id. So one pass over the payload is enough for both. Different messages with
// the same payload have the same digest.
type PayloadDigest [32]byte

// payloadContext separates the digest from every other use of BLAKE3.
const payloadContext = "msgpath 2026-11-30 payload digest v1"

var payloadPool = sync.Pool{New: func() any { return &blake3State{Hasher: blake3.NewDeriveKey(payloadContext)} }}

// DigestPayload returns the digest of a payload: BLAKE3 in key derivation mode
// over its bytes. An absent payload has the digest of an empty one. DigestPayload
// allocates nothing and is safe for concurrent use.
func DigestPayload(payload []byte) PayloadDigest {
	d := payloadPool.Get().(*blake3State)
	defer payloadPool.Put(d)
	d.Reset()
	_, _ = d.Write(payload)
	d.Sum(d.buf[:0])
	return PayloadDigest(d.buf)
}

// maxCutFields is how many fields Cut reads at most. A message has 7. gossipsub computes
// ids under a lock: a peer that sends thousands of fields must not make all others wait.
const maxCutFields = 32

// Cut splits the bytes of a message at its payload, without decoding the message. If
// either [Decoder] accepts data, its message has this payload. ok is false for bytes that
// cannot be a message, and for messages that nobody needs to send: with a group, or with
// more than 32 fields. Cut allocates nothing: its results are slices of data.
func Cut(data []byte) (before, payload, after []byte, ok bool) {
	begin, end := 0, 0
	for at, fields := 0, 0; at < len(data); fields++ {
		num, typ, n := protowire.ConsumeTag(data[at:]) //msgpath:uncounted walks over tags and decodes nothing
		if n < 0 || !num.IsValid() || typ == protowire.StartGroupType || fields == maxCutFields {
			return nil, nil, nil, false
		}
		at += n
		if n = protowire.ConsumeFieldValue(num, typ, data[at:]); n < 0 {
			return nil, nil, nil, false
		}
		at += n
		if num == fieldPayload && typ == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(data[at-n:])
			begin, end = at-len(value), at // the last of repeated fields wins
		}
	}
	return data[:begin], data[begin:end], data[end:], true
}
