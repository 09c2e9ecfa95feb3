package evidence

import (
	"math"

	"github.com/msgpath/msgpath/verdict"
)

// Work is what a trace of format 2 says about one event, per message and over all call sites,
// so that renamed or moved work is the same work.
type Work struct {
	Count, Steady, Bytes float64
	SteadyBytes          float64 // of allocations
	Size                 float64 // of a message

	// As in [verdict.Run].
	SizeFrom   string
	CopyStacks float64

	facts          []verdict.Fact
	copies, copied float64 // of the same run, if the work is allocations
}

// WorkOf returns the work of a run at the places that where selects.
func WorkOf(x *verdict.Index, run verdict.Run, event string, where verdict.Where) Work {
	w := Work{SizeFrom: run.SizeFrom, CopyStacks: run.CopyStacks}
	if size := x.Sample(run, verdict.MessageSize, 0); size > 0 {
		w.Size = size
	}
	count, _ := MetricsOf(event)
	facts, _ := x.FactsBehind(run, count, where)
	if event == "alloc" {
		copies := WorkOf(x, run, "copy", verdict.Where{})
		w.copies, w.copied = copies.Count, copies.Bytes
	}
	return w.Of(facts)
}

// Of returns the work of some facts, in the same run as w.
func (w Work) Of(facts []verdict.Fact) Work {
	w.facts, w.Count, w.Steady, w.Bytes, w.SteadyBytes = facts, 0, 0, 0, 0
	for _, f := range facts {
		w.Count, w.Steady, w.Bytes = w.Count+f.Count, w.Steady+f.Steady, w.Bytes+f.Bytes
		w.SteadyBytes += f.SteadyBytes
	}
	return w
}

// Tolerances of [Work.Since]. docs/trace.md states them.
const (
	countTolerance = 0.1  // events per message: half of one on every fifth
	sizeTolerance  = 0.1  // of the size of a message
	bytesTolerance = 0.01 // of the bytes before
	smallestEvent  = 64   // bytes
	growthFactor   = 2    // a buffer's growth moves between one and two, or two and four, times its size
	morePasses     = 2    // over a message that outgrows a buffer: into pieces, and to join them
	headerRatio    = 20   // a copy that is so much smaller was probably of a header
	manyPieces     = 50   // events per message
)

func isWhole(count, tolerance float64) bool { return math.Abs(count-math.Round(count)) < tolerance }

// isPlain reports whether the count alone describes the work: it has no pieces, batches or moves
// of libraries.
func (w Work) isPlain(event string) bool {
	return event != "copy" && math.Abs(w.Count-w.Steady) < countTolerance/2
}

// sameSize reports whether two runs had messages of about the same size. A run without any
// work has no size, and is like every other.
func (w Work) sameSize(other Work) bool {
	return math.Abs(w.sizeRatio(other)-1) <= sizeTolerance
}

// sizeIsDoubtful reports whether only copies show that the messages of one run are larger, and
// that run copies in more places, or the other's size is far smaller or from elsewhere. A new copy
// of the payload looks like that, and is assumed.
func (w Work) sizeIsDoubtful(other Work) bool {
	larger, smaller := w, other
	if w.Size < other.Size {
		larger, smaller = other, w
	}
	return larger.SizeFrom == verdict.SizeFromCopies && smaller.Size > 0 && larger.Size > (1+sizeTolerance)*smaller.Size &&
		(larger.CopyStacks > smaller.CopyStacks+countTolerance || smaller.SizeFrom != verdict.SizeFromCopies || larger.Size > headerRatio*smaller.Size)
}

// SizeNote returns what a verdict on two runs with messages of different size assumes, or "".
func (w Work) SizeNote(other Work) string {
	switch {
	case w.sizeIsDoubtful(other):
		return "only copies show the size of a message, so it is taken to be unchanged; if it differs, declare it with b.SetBytes"
	case !w.sameSize(other):
		return "the messages have another size, so bytes are compared only roughly"
	}
	return ""
}

func (w Work) sizeRatio(other Work) float64 {
	if w.Size == 0 || other.Size == 0 || w.sizeIsDoubtful(other) {
		return 1
	}
	return other.Size / w.Size
}

// ByteRange returns the bytes per message that the same code may have in another run. Some of
// its bytes grow with the message and some do not, so the range covers both.
func (w Work) ByteRange(other Work) (low, high float64) {
	ratio := w.sizeRatio(other)
	low, high = w.Bytes*min(ratio, 1), w.Bytes*max(ratio, 1)
	if !w.sameSize(other) {
		low, high = low/growthFactor-morePasses*other.Size, high*growthFactor+morePasses*other.Size
	}
	slack := sizeTolerance*max(w.Size, other.Size) + bytesTolerance*w.Bytes + smallestEvent
	return low - slack, high + slack
}

// Measure is the figure of a [Work] that shows a change.
type Measure int

// Values of a Measure.
const (
	Unchanged Measure = iota
	BySteady
	ByCount
	ByBytes
	BySteadyBytes
)

// InBytes reports whether the figure is a number of bytes.
func (m Measure) InBytes() bool { return m == ByBytes || m == BySteadyBytes }

// Of returns the figure.
func (m Measure) Of(w Work) float64 {
	return map[Measure]float64{Unchanged: w.Count, BySteady: w.Steady, ByCount: w.Count, ByBytes: w.Bytes, BySteadyBytes: w.SteadyBytes}[m]
}

// Since returns the measure by which there is more work than before, or Unchanged. It is the one
// rule behind diff and gate, and with the sides swapped it finds improvements.
func (w Work) Since(before Work, event string) Measure {
	if IsCost(event) {
		return w.costSince(before)
	}
	low, high := before.ByteRange(w)
	events, bytes := w.Count-before.Count, w.Bytes-before.Bytes
	if steady := w.Steady - before.Steady; steady > countTolerance {
		// The same bytes can become steady: own code takes a copy over from a library, or a stream of
		// small messages, which look like parts of the large ones, is handled in smaller batches.
		batched := event != "sign" && event != "verify"
		same := (batched || math.Abs(events) <= countTolerance) && math.Abs(bytes) < smallestEvent/2*steady
		// A stream that is cut into a varying number of pieces has no steady count, only bytes.
		streamed := before.Steady > manyPieces && !(isWhole(before.Steady, 0.01) && isWhole(w.Steady, 0.01)) && w.Bytes <= high
		if replaces := event == "copy" && w.Bytes < low; !same && !replaces && !streamed {
			return BySteady
		}
	}
	switch whole := isWhole(before.Count, countTolerance/2); {
	case event != "copy" && whole && before.sameSize(w) && events > countTolerance && bytes > smallestEvent/2*events:
		return ByCount // more turns of a loop, not the same bytes in more pieces
	case w.Bytes <= high:
	// Of plain events, bytes tell only with the same size. Those of a decompression depend on the content.
	case !w.isPlain(event) || !before.isPlain(event), before.sameSize(w) && event != "decompress":
		return ByBytes
	}
	return Unchanged
}
