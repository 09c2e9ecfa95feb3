package message

import "github.com/msgpath/msgpath/counters"

// Adopt gives e the digest of its payload.
//
// Deprecated: Use [Envelope.ReusePayloadDigest].
func (e *Envelope) Adopt(digest PayloadDigest, site counters.Site) {
	e.ReusePayloadDigest(digest, site)
}
