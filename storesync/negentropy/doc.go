// Package negentropy finds the ids that are in only one of two sets. It implements version 1 of the
// Negentropy protocol for range-based set reconciliation as a pure state machine. The protocol
// is specified in docs/negentropy-protocol-v1.md of hoytech/negentropy, the reference implementation.
//
// One side is an [Initiator] and learns which ids only one side has; the other is a
// [Responder] and learns nothing. Their protocol messages are called frames, and the caller
// transports them: it passes each frame that one side returns to the other side's Step, until
// the Initiator's Step returns no frame. One exchange in both directions is a round.
//
//	initiator                     responder
//	Start ──── frame ───────────▶ Step
//	Step  ◀─── frame ──────────── (its answer)
//	      ──── frame ───────────▶ Step …
//
// A set consists of items, which are (timestamp, id) pairs. Each frame divides the items into ranges.
// A range of fewer than 32 items is sent as a list of ids. A larger range is split into 16 buckets with
// equally many items, and a fingerprint (a short digest) of each is sent. So the number of rounds grows with the
// logarithm of the number of items, whatever their timestamps are. Frames match those of
// the reference implementation byte for byte, with one exception that is described below.
//
// The protocol is implemented here because the available Go libraries cannot hold nanosecond
// timestamps.
//
// The package does no I/O, starts no goroutine and needs no closing. A session is used by
// one goroutine at a time. Its set must not change until the session is over; a Snapshot
// of package storesync never changes.
//
// # Limits
//
// [Limits] bounds the work that a peer can cause: the bytes, ranges and ids of a frame, the
// total of ids in [Diff.Need], and the rounds. FrameBytes bounds the frames that this side makes. A frame
// that reaches this size ends with one fingerprint of all remaining items, and later rounds compare those items.
// Without FrameBytes, a peer can ask for the ids of the whole set in one frame.
// The package has no timeouts: the caller enforces them between steps.
//
// # Errors
//
// A malformed frame causes [ErrMalformed], with the offset and the reason; a frame over a limit
// causes [ErrLimit]; an answer in another version of the protocol causes [ErrVersion]. A Responder
// answers a frame of another version with a frame that has only its own version byte. A session is over
// after its first error. A failed step reports no ids; the ids of earlier steps stay valid. This package
// is stricter than the reference implementation: varints must be of minimal length and at most 64 bits,
// and no range may end before the previous one.
//
// # Costs
//
// A step calls Set.Fingerprint once for each fingerprint that it reads or writes, and
// Set.Find once for each range. With a Snapshot of package storesync, a step therefore
// takes O(k log n) time, for n items and k ranges and ids. A [Vector] computes each fingerprint by summing
// the ids of its range, which takes O(n) time per frame; one million ids are summed in a few
// milliseconds. A step keeps the frame that it makes in memory. An Initiator also keeps
// each id that it has reported, so that it does not report the id again.
//
// # Difference from the reference implementation
//
// When the answer for a range does not fit into the frame, the reference implementation ends the frame with
// a fingerprint of only the items after that range. The peer, however, compares this fingerprint with its
// items in and after the range. If the peer has no items in the range and the same items after it, the
// fingerprints match, and the difference is never found. So this package includes the range's items in the
// fingerprint if the peer has sent the fingerprint of an empty range. In all other cases, it writes the
// same bytes as the reference implementation.
package negentropy
