package wire

import (
	"fmt"
	"maps"
	"strings"
	"sync"
)

// UnknownID is the request id in the response to a request that was not read or does not decode.
const UnknownID = "N/A"

// Protobuf field numbers of the fields of [Status].
const (
	FieldRequestID = 1
	fieldCode      = 10
	fieldDesc      = 11
)

// A Status holds the fields that the responses of store, light push 3.0.0 and filter have in common.
type Status struct {
	RequestID string
	Code      uint32
	Desc      string
}

// Append appends all three fields: nwaku requires them even when they are empty.
func (s Status) Append(b []byte) []byte {
	b = AppendBytes(b, FieldRequestID, s.RequestID)
	b = AppendVarint(b, fieldCode, uint64(s.Code))
	return AppendBytes(b, fieldDesc, strings.ToValidUTF8(s.Desc, "?"))
}

// Take copies the value of f into s if f is the request id, the code or the description. It ignores other fields.
func (s *Status) Take(f Field) (err error) {
	switch {
	case f.IsBytes(FieldRequestID):
		s.RequestID, err = f.Text()
	case f.IsVarint(fieldCode):
		s.Code = uint32(f.Varint)
	case f.IsBytes(fieldDesc):
		s.Desc = f.Prose()
	}
	return err
}

// CheckID returns an error if the id in a response (got) does not match the id of the request (sent). It also accepts
// UnknownID and an empty id, because a server may answer with either.
func CheckID(got, sent string) error {
	if got != sent && got != UnknownID && got != "" {
		return fmt.Errorf("answer is to request %.64q, not to %q", got, sent)
	}
	return nil
}

// A Tally counts responses by status code. It is safe for concurrent use.
type Tally struct {
	mu     sync.Mutex
	byCode map[uint32]uint64
}

// Add counts one response.
func (t *Tally) Add(code uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byCode == nil {
		t.byCode = make(map[uint32]uint64)
	}
	t.byCode[code]++
}

// Load returns the counts so far.
func (t *Tally) Load() map[uint32]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.byCode)
}
