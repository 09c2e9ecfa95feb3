package check

import (
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// noteHandWritten adds a note that names the hand-written encode and decode methods whose calls rose in causes. A trace
// recognizes such a method by its name, and counts each call as an encode or decode. So the count also rises if a
// change only moves existing code from an ordinary function, which is not counted, into such a method:
//
//	buf = appendPacket(buf, p)  =>  buf = p.MarshalAppend(buf)
func (j *judgement) noteHandWritten(causes []diff.Cause, before, after verdict.Record) {
	const note = "a hand-written method counts by its name, so accept the rise if it replaces code that was not counted"
	for _, cause := range causes {
		for _, p := range cause.Places {
			kind := event.Of(p.Event)
			if cause.Better || kind != event.Decode && kind != event.Encode {
				continue
			}
			onBase, onHead := handWrittenAt(before, p.Place), handWrittenAt(after, p.Place)
			if onHead.total <= onBase.total {
				continue // there are no more calls in total, so at most a method was renamed
			}
			for _, method := range slices.Sorted(maps.Keys(onHead.byMethod)) {
				if onHead.byMethod[method] > onBase.byMethod[method] {
					j.noteAbout(note, method)
				}
			}
		}
	}
}

// handWrittenCalls counts the calls of hand-written methods per message.
type handWrittenCalls struct {
	total    float64
	byMethod map[string]float64 // empty if the record comes from msgpath.lock, which has no call stacks
}

// handWrittenAt sums the calls of hand-written methods for at.Series and at.Event, over all call sites in the
// first run of r.
func handWrittenAt(r verdict.Record, at verdict.Place) handWrittenCalls {
	w := handWrittenCalls{byMethod: make(map[string]float64)}
	isAt := func(p verdict.Place, run int) bool { return run == 1 && p.Series == at.Series && p.Event == at.Event }
	for _, f := range r.Facts {
		if isAt(f.Place, f.Run) {
			w.total += f.HandWritten
		}
	}
	for _, chain := range r.Chains {
		if isAt(chain.Place, chain.Run) {
			method, _, _ := strings.Cut(chain.Frames[0], " ")
			w.byMethod[method] += chain.HandWritten
		}
	}
	return w
}
