package p2p

import "time"

// Defaults of the fields of [Options]. DefaultBatch and DefaultPending are those of earlier releases, and
// make store sync slow on links with a long round trip.
//
// Deprecated: Leave a field zero to get its default.
const (
	DefaultRange         = time.Hour
	DefaultSettle        = 20 * time.Second
	DefaultFrameBytes    = 64 << 10
	DefaultRanges        = 1 << 15
	DefaultRounds        = 1 << 10
	DefaultClaims        = 1 << 17
	DefaultAsk           = 1 << 14
	DefaultBatch         = 64
	DefaultServeMessages = 1 << 14
	DefaultServeBytes    = 256 << 20
	DefaultStepTime      = 30 * time.Second
	DefaultSessionTime   = 10 * time.Minute
	DefaultSessions      = 8
	DefaultPeerRate      = 30
	DefaultPeerPeriod    = 10 * time.Minute
	DefaultShunTime      = 10 * time.Minute
	DefaultPending       = 1 << 10
	DefaultRefusals      = 1 << 14
	DefaultRefusalTTL    = time.Hour
)
