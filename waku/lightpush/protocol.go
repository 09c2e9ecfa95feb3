package lightpush

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/counters"
)

// Protocol ids of light push.
const (
	Protocol       protocol.ID = "/vac/waku/lightpush/3.0.0"
	LegacyProtocol protocol.ID = "/vac/waku/lightpush/2.0.0-beta1"
)

// Call sites under which package counters records this package's work on messages, such as decoding and encoding.
var (
	siteServer = counters.NewSite("lightpush.server")
	siteClient = counters.NewSite("lightpush.client")
)

// Status codes of a response.
const (
	StatusOK              = 200
	StatusBadRequest      = 400 // the request does not decode, or lacks something
	StatusTooLarge        = 413
	StatusInvalidMessage  = 420 // also if the request has no pubsub topic and the content topic gives no shard
	StatusTopicNotServed  = 421
	StatusTooManyRequests = 429
	StatusInternal        = 500 // as in nwaku, if autosharding fails with waku.ErrGeneration
	StatusUnavailable     = 503
	StatusNoPeers         = 505 // the message went to no relay peer
)

// nwaku's error texts. Clients of version 2.0.0-beta1 look for them in place of a status code.
const (
	descNoPeers     = "not_published_to_any_peer"
	descRateLimited = "TOO_MANY_REQUESTS"
)

// A StatusError is a server's answer to a request that it refused.
type StatusError struct {
	Code uint32
	Desc string // the description that the server sent
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %q", e.Code, e.Desc) }

func refuse(code uint32, format string, args ...any) error {
	return &StatusError{Code: code, Desc: fmt.Sprintf(format, args...)}
}
