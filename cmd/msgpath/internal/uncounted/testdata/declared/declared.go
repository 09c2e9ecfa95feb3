// Package declared has the comments of the audit.
//
//msgpath:pass excuses no package
package declared

import (
	"bytes"
	"crypto/sha256"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
)

var site = counters.NewSite("declared.site")

// Lines has a declaration for each line but the last two.
func Lines(m *pb.WakuMessage) {
	_ = bytes.Clone(m.Payload) //msgpath:pass keeps a copy
	//msgpath:pass signs the payload
	_ = sha256.Sum256(m.Payload)
	_ = bytes.Clone(m.Payload) // want `copy not counted`
	_ = bytes.Clone(m.Payload) /* want `copy not counted` */ //msgpath:pass
}

// Wrapped has its declaration on the line of the payload, where the audit wants it.
func Wrapped(m *pb.WakuMessage) [][]byte {
	return [][]byte{ //msgpath:pass covers no other line of the statement
		bytes.Clone(
			m.Payload, //msgpath:pass keeps a copy
		),
		bytes.Clone(m.Payload), // want `copy not counted`
	}
}

// Whole is not excused as a function.
//
//msgpath:pass excuses no function
func Whole(m *pb.WakuMessage) {
	_ = sha256.Sum256(m.Payload) // want `hash not counted: sha256.Sum256 in Whole`
}

// OnlyForTheAudit has a declaration that covers no event.
func OnlyForTheAudit(m *pb.WakuMessage) {
	clear(m.Payload) //msgpath:pass wipes the payload
}

// Twice has a second comment, which is not needed.
func Twice(m *pb.WakuMessage) {
	//msgpath:pass keeps a copy
	_ = bytes.Clone(m.Payload) /* want `exception that covers nothing` */ //msgpath:uncounted keeps a copy
}

func digest(payload []byte) [32]byte { return sha256.Sum256(payload) }

// Counts makes digest a function that its callers count.
func Counts(set counters.Set, m *pb.WakuMessage) {
	counters.Hash(set, site, len(m.Payload))
	digest(m.Payload)
}

// Declares calls digest without a counter.
func Declares(m *pb.WakuMessage) {
	digest(m.Payload) //msgpath:pass checks a stored hash
}

func write(payload []byte) {
	digest(payload) // want `hash not counted: digest in write`
}

// Writes has a declared call, which must not hide a new hash in the called function.
func Writes(m *pb.WakuMessage) {
	write(m.Payload) //msgpath:pass writes the payload
}
