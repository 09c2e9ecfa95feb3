// Package negentropy finds which ids two sets do not share, by version 1 of the
// Negentropy protocol (range-based set reconciliation; source:
// docs/negentropy-protocol-v1.md of hoytech/negentropy), as a pure state machine.
//
// One side is an [Initiator] and learns which ids only one side has; the other is a
// [Responder] and learns nothing. The caller carries the frames: each frame that one
// side returns is the argument of the other side's Step, until the Initiator's Step
// returns none. One exchange in both directions is a round.
//
//	initiator                     responder
//	Start ──── frame ───────────▶ Step
//	Step  ◀─── frame ──────────── (its answer)
//	      ──── frame ───────────▶ Step …
//
// Each frame divides the space of (timestamp, id) into ranges. A range of fewer than
// 32 items is sent as a list of ids. A larger range is split into 16 buckets of equally
// many items, and sent as their fingerprints. So the number of rounds grows with the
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
// total of needed ids, and the rounds. FrameBytes bounds the frames that this side makes. A
// full frame ends with one fingerprint of the remaining items, which later rounds compare.
// Without FrameBytes, a peer can ask for the ids of the whole set in one frame.
// The package has no timeouts: the caller enforces them between steps.
//
// # Errors
//
// A malformed frame is [ErrMalformed], with the offset and the reason; a frame over a limit
// is [ErrLimit]; an answer in another version of the protocol is [ErrVersion]. A Responder
// answers a frame of another version with its own version. A session is over after its
// first error. A failed step reports no ids; the ids of earlier steps stay valid. Unlike in
// the reference, numbers must be of minimal length and at most 64 bits, and bounds must not
// descend.
//
// # Costs
//
// A step calls Set.Fingerprint once for each fingerprint that it reads or writes, and
// Set.Find once for each range. With a Snapshot of package storesync, a step therefore
// takes O(k log n) time, for n items and k ranges and ids. A [Vector] sums the ids of
// the range at each call, in O(n) for a frame; one million ids are summed in a few
// milliseconds. A step keeps the frame that it makes in memory. An Initiator also keeps
// each id that it has reported, so that it does not report the id again.
//
// # Difference from the reference
//
// When the answer for a range does not fit, the reference ends the frame with a fingerprint of
// only the items after that range, although on the wire the fingerprint covers the range too. If
// the peer has no items in the range and the same items after it, the fingerprints match, and the
// difference is never found. This package includes the range's items in the fingerprint if the
// peer said that it has no items there. In all other cases the bytes are the reference's.
package negentropy
