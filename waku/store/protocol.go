package store

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// Protocol is the protocol id of store queries.
const Protocol protocol.ID = "/vac/waku/store-query/3.0.0"

// Limits of a request.
const (
	MaxHashes  = 1000
	maxRequest = 1 << 16 // bytes
)

// The call sites to which this package charges its work on messages.
var (
	siteServer = counters.NewSite("store.server")
	siteClient = counters.NewSite("store.client")
)

// Status codes of a response.
const (
	StatusOK              = 200
	StatusFailed          = 300 // as in nwaku: an unknown cursor, too many content topics, an error of the archive
	StatusBadRequest      = 400
	StatusTooManyRequests = 429
	StatusUnavailable     = 503 // the server had no memory or no result in time
	StatusUnreachable     = 504 // no server's answer: the client could not open a stream
)

// A StatusError is a refusal of a request.
type StatusError struct {
	Code uint32
	Desc string // in the server's words
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %q", e.Code, e.Desc) }

func refuse(code uint32, format string, args ...any) error {
	return &StatusError{Code: code, Desc: fmt.Sprintf(format, args...)}
}

// A Request asks for one page of the messages that match all its criteria. The zero Request asks
// for the hashes of the newest 20 messages.
type Request struct {
	IncludeData bool // with messages and pubsub topics; without, hashes alone

	PubsubTopic   string
	ContentTopics []string
	Hashes        []message.Hash
	Start, End    *int64 // Unix time in nanoseconds, both included; nil: no bound

	Cursor  *message.Hash // of a stored message, which is not in the page; nil: the first page
	Forward bool          // from the oldest on; otherwise from the newest back
	Limit   uint64        // most entries; 0: 20; a server cuts it to 100
}

// A Response is one page.
type Response struct {
	Entries []Entry       // ascending by timestamp and hash, whatever the direction
	Cursor  *message.Hash // of the next page; nil: nothing follows
}

// An Entry is a stored message, or only its hash.
type Entry struct {
	Hash        message.Hash
	PubsubTopic string
	Message     *pb.WakuMessage // read-only; nil without IncludeData, and if a peer has sent an invalid one
}
