package check

import (
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// noteHandWritten names the hand-written methods behind the failing rises. A trace cannot tell added work from
// work that has moved into such a method:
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
			was, is := handWrittenAt(before, p.Place), handWrittenAt(after, p.Place)
			if is.total <= was.total {
				continue // the methods have at most been renamed
			}
			for _, method := range slices.Sorted(maps.Keys(is.byMethod)) {
				if is.byMethod[method] > was.byMethod[method] {
					j.noteAbout(note, method)
				}
			}
		}
	}
}

// handWritten is the events per message that are calls of hand-written methods.
type handWritten struct {
	total    float64
	byMethod map[string]float64 // empty for a lock, which has no call stacks
}

// handWrittenAt sums the first run of a place's series and event, over all call sites.
func handWrittenAt(r verdict.Record, at verdict.Place) handWritten {
	w := handWritten{byMethod: make(map[string]float64)}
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
