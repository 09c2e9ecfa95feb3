package p2p

import (
	"fmt"
	"sync/atomic"
)

// Side says who began a session.
type Side uint8

const (
	Began    Side = iota // this node began the session
	Answered             // the peer began the session
	numSides
)

// String returns the side as a metric's label.
func (s Side) String() string {
	if s < numSides {
		return [...]string{"began", "answered"}[s]
	}
	return fmt.Sprintf("Side(%d)", uint8(s))
}

// Outcome is how a session ended.
type Outcome uint8

const (
	Completed Outcome = iota // both sides have the same messages in the range, except for refused ones
	Partial                  // a limit was reached; another session must continue
	Declined                 // one side declined the session
	Faulted                  // the peer broke the protocol
	Failed                   // the stream or this side's store failed, or time was up
	numOutcomes
)

var outcomeNames = [numOutcomes]string{"completed", "partial", "declined", "faulted", "failed"}

// String returns the outcome as a metric's label.
func (o Outcome) String() string {
	if o < numOutcomes {
		return outcomeNames[o]
	}
	return fmt.Sprintf("Outcome(%d)", uint8(o))
}

// Report counts the messages, ids and bytes of one session.
type Report struct {
	Rounds            int // Negentropy round trips
	BytesIn, BytesOut uint64
	Have, Need        int  // ids that only this side, or only the peer, had; 0 on the side that answered
	Received          int  // messages that arrived and had the id that was asked for
	Pending           int  // received messages that were neither stored nor refused when the session ended
	Refused           int  // received messages that were refused
	Failed            int  // received messages that were not stored because of another error
	Absent            int  // messages that were asked for, and that the peer did not send
	Served            int  // messages sent to the peer
	More              bool // a limit was reached, and another session must continue
}

// Stats holds the counts of all sessions of a Syncer. While no session is running,
//
//	Received = Synced + Refused + Failed + Pending
type Stats struct {
	Sessions [numSides][numOutcomes]uint64 // ended sessions, by Side and Outcome
	Running  int                           // running sessions

	Rounds            uint64 // Negentropy round trips in sessions that this side began
	BytesIn, BytesOut uint64 // traffic on the protocol's streams

	Received uint64 // messages that arrived and had the id that was asked for
	Synced   uint64 // received messages that were stored
	Refused  uint64 // received messages that were refused
	Failed   uint64 // received messages that were not stored for another reason
	Pending  int    // received messages that were given to Store.Accept and have no outcome yet
	Absent   uint64 // messages that were asked for, and that the peer did not send
	Served   uint64 // messages sent to peers
	Unwanted uint64 // messages that arrived without being asked for; each ended its session
}

// tallies holds the counters that Stats reports.
type tallies struct {
	sessions                                                    [numSides][numOutcomes]atomic.Uint64
	rounds, bytesIn, bytesOut                                   atomic.Uint64
	received, synced, refused, failed, absent, served, unwanted atomic.Uint64
}

// Stats returns the counts so far.
func (s *Syncer) Stats() Stats {
	t := &s.tallies
	stats := Stats{
		Running: s.roster.running(), Pending: s.ledger.countAwaitingStore(nil),
		Rounds: t.rounds.Load(), BytesIn: t.bytesIn.Load(), BytesOut: t.bytesOut.Load(),
		Received: t.received.Load(), Synced: t.synced.Load(), Refused: t.refused.Load(), Failed: t.failed.Load(),
		Absent: t.absent.Load(), Served: t.served.Load(), Unwanted: t.unwanted.Load(),
	}
	for side := range t.sessions {
		for outcome := range t.sessions[side] {
			stats.Sessions[side][outcome] = t.sessions[side][outcome].Load()
		}
	}
	return stats
}
