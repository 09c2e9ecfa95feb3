// Package p2p carries the comparison of two message stores, and the messages that
// only one of them has, over libp2p streams.
//
// A [Syncer] runs sessions between the [Store] of its node and those of peers. One session,
// on one libp2p stream, heals both sides:
//
//   - both agree on pubsub topics, a range of timestamps and limits;
//   - the side that began finds by Negentropy which ids only one side has;
//   - it asks for the messages that only the peer has;
//   - it offers those that only it has, and the peer asks for them by the same rules.
//
// So no side receives a message that it did not ask for. Each message is decoded and hashed
// on arrival, must have the id and the range that were asked for, and goes to Store.Accept.
// It is pending until [Syncer.Stored] reports that the store has committed it, and no other
// peer is asked for it meanwhile. A message that was not stored is asked for again in the
// next session, but not one that was refused with [ErrRefused].
//
// A session that leaves out a message because another peer was asked for it is incomplete. Otherwise a
// peer could withhold a message by promising it. Refusals are remembered by peer and hash, so that a
// spoiled copy cannot keep out the genuine one. A peer's refusals expire together, because replacing
// the oldest would fetch them all in turn, for ever.
//
// # Frames
//
// A stream of protocol [TopicsID] or [ID] carries frames. A number is an unsigned varint of up
// to 63 bits, of the least number of bytes.
//
//	frame     = length kind body      length: of kind and body; kind: one byte
//	hello     = 1: version hash-length hash from to frame message batch rounds
//	decline   = 2: text               why there is no session
//	reconcile = 3: a frame of Negentropy
//	want      = 4: ids                32 bytes each, none after the last
//	message   = 5: topic-length topic encoded-message
//	absent    = 6: reason             one byte: 0 not here, 1 too large, 2 no more in this session
//	offer     = 7: ids
//	done      = 8: left               nothing, or one byte 1: of what was offered some is left
//	scope     = 9: cut mark topics    topics: the first 8 bytes of each name's SHA-256, up to 16,384
//	mark      = floor cut digest      digest: 16 bytes; cut 0: there is no mark
//
// In a hello, version is 1, hash the name of the algorithm that ids are made with,
// from and to the range (from <= timestamp < to, Unix time in nanoseconds), and the
// rest limits of its sender: bytes of a frame that is no message, and of an encoded
// message, ids in one want or offer, frames of Negentropy. The range of the answer
// lies in that of the question.
//
// With TopicsID a scope follows each hello. The question has the topics of its sender, the cut
// for a new mark, and perhaps a mark of an earlier answer. The answer has the topics of both, a
// cut of 0, and the new mark. Only the side that made a digest can check it.
//
// Sides take turns. B began the session and A answers:
//
//	session = B:hello (A:hello rounds wants offers B:done A:done | A:decline)
//	rounds  = (B:reconcile A:reconcile)*
//	wants   = (B:want (A:message | A:absent)*)*           one answer for each id, in order
//	offers  = (B:offer (A:want (B:message | B:absent)*)* (A:want-of-none | A:done))*
//
// With a want of no ids A has what it wants of an offer; with done it wants no more
// offers. Whoever fails in between resets the stream. A side may write further wants before it has
// read the answers to earlier ones: it asks for up to 2,048 messages ahead, and for at most a quarter
// of Options.Pending and of Options.Refusals. A side whose store is slow may ask for a message again.
// It then asks for fewer ahead, also in later sessions, until its store is quick again.
//
// # Limits
//
// [Options] bounds everything that a peer can cost. A limit of quantity ends a session in
// order, with [Report].More, and the next session continues. A frame over a limit, a message
// that was not asked for, and anything else outside the protocol are the peer's fault: the
// session ends with an error that wraps [ErrFault], and the peer is kept out for
// Options.ShunTime.
//
// A peer that opens a stream and sends no frame for 2 seconds is left, and takes no place of
// Options.Sessions. When all places are taken, a newcomer replaces a session that has
// waited for its peer for 2 seconds in all, where 4 KiB of traffic make up for one second, or
// a session from an IP address with at least two places more than the newcomer's.
//
// A session holds a snapshot, the ids that differ, and one message. A Syncer
// remembers 1024 peers, and the refused messages of 32.
//
// # What is compared
//
// A session compares all messages on the topics that both sides name, as far back as both keep them.
// Between equal stores that takes one round. It relies on no earlier session, so it heals a store that
// was emptied or restored, and passes on old messages that came late.
//
// Stores of which one refuses messages of the other never become equal. After a complete session they
// leave out what was older than Options.Range then, for as long as each side finds by its mark, a
// fingerprint, that its part of that is unchanged. A restart, other topics, a message that was not stored
// and [Syncer.Reconsider] void the marks of a side too.
//
// A side that speaks only ID names no topics and makes no marks. Its messages on other topics are
// fetched and refused, in windows of time that hold fewer than Options.Refusals of them. In place of its
// mark, the connection to it must be the same.
//
// # Run and Close
//
// [New] starts nothing. [Syncer.Run] answers peers and, with Options.Interval, begins sessions
// at each interval: with the next peer in turn that shares a topic, and up to 16 in a row while
// messages are left. A peer that connects gets a session after a second, and another when the
// messages that it missed are older than Options.Settle; these use at most a third of
// Options.PeerRate. [Syncer.Close] ends Run and all sessions and waits for them; a second Close
// returns nil.
//
// The package does not dial, gossip or delete. Messages from before 1970 and those with a
// pubsub topic over 1024 bytes are not synchronised.
package p2p
