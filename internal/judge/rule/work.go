package rule

import (
	"math"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// An Amount is the count and the bytes of one kind of event in a trace, per message.
type Amount struct {
	Count       float64 // the raw count, which has every event
	Steady      float64 // the count without the effects of sizes, buffer growth and scheduling; see [SteadyCount]
	Bytes       float64
	SteadyBytes float64 // for allocations only: the bytes of the allocations that every message makes

	// These two are parts of Count. [Displaced] uses them to detect a hand-written method that began to call a codec.
	HandWritten float64 // calls of the traced program's hand-written codec and hash methods
	Delegated   float64 // calls of other codecs and hashes from inside such methods
}

// Plus returns a + share*more.
func (a Amount) Plus(more Amount, share float64) Amount {
	a.Count += share * more.Count
	a.Steady += share * more.Steady
	a.Bytes += share * more.Bytes
	a.SteadyBytes += share * more.SteadyBytes
	a.HandWritten += share * more.HandWritten
	a.Delegated += share * more.Delegated
	return a
}

// A Measure selects one figure of an [Amount], to say which figure has changed. It is Unchanged if none has.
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

// IsSteady reports whether the figure leaves out what depends on scheduling.
func (m Measure) IsSteady() bool { return m == BySteady || m == BySteadyBytes }

// Of returns the figure m of a. For Unchanged it returns the count.
func (m Measure) Of(a Amount) float64 {
	switch m {
	case BySteady:
		return a.Steady
	case ByBytes:
		return a.Bytes
	case BySteadyBytes:
		return a.SteadyBytes
	}
	return a.Count
}

// Values of Work.SizeFrom. With any other value, the size of a message comes from the bytes of the largest events.
const (
	SizeDeclared   = "declared" // b.SetBytes has declared the size
	SizeFromCopies = "copies"   // the size is inferred from copies, so changing the copies may change it
)

// Work is the amount of one kind of event in one traced run. It is summed over all call sites, so that renaming a
// function or moving a call does not change it.
type Work struct {
	Amount
	Size       float64 // bytes of one message; 0 if the run has no repeated work to infer it from
	SizeFrom   string  // SizeDeclared, SizeFromCopies or ""
	CopyStacks float64 // number of call stacks that copy; one that runs for every second message counts as 0.5

	Sites  []Site // Amount, broken down by call site
	Copies Amount // the copies of the same run; set only if the event is an allocation
}

// A Site is the share of one call site in a [Work].
type Site struct {
	Name string
	Amount
}

// Tolerances of traced work.
const (
	countTolerance = 0.1  // events per message; half of what one more event on every fifth message adds
	sizeTolerance  = 0.1  // share of the size of a message
	bytesTolerance = 0.01 // share of the bytes before the change
	minEventBytes  = 64   // bytes: the default of --min-bytes
)

// Rise returns the figure in which after does more work than before, or Unchanged. msgpath check, msgpath diff and the
// limits on traced work in a budget file all use this rule. With before and after swapped it finds improvements.
func Rise(kind event.Kind, before, after Work) Measure {
	before, after, hasDisplaced := WithDisplaced(before, after)
	switch {
	case kind.IsCost():
		return costRise(before, after)
	case hasDisplaced, math.Abs(after.unsizedCount(kind)-before.unsizedCount(kind)) > countTolerance:
		// The bytes of before and after cover different events and cannot be compared, so only the counts decide.
		if min(after.Count-before.Count, after.Steady-before.Steady) > countTolerance {
			return BySteady
		}
	case steadyCountRose(kind, before, after):
		return BySteady
	case loopRunsMoreOften(kind, before, after):
		return ByCount
	case bytesRose(kind, before, after):
		return ByBytes
	}
	return Unchanged
}

// IsUnsized reports whether count and bytes describe traced events of unknown size, such as decodes from a socket. An
// unknown size is stored as 0 bytes, which no event of known size has.
func IsUnsized(kind event.Kind, count, bytes float64) bool {
	return (kind == event.Decode || kind == event.Encode) && count > 0 && bytes == 0
}

// unsizedCount returns the number of events per message whose bytes are unknown, and so are missing from w.Bytes.
func (w Work) unsizedCount(kind event.Kind) (count float64) {
	if IsUnsized(kind, w.Count, w.Bytes) { // checked on the total, because a Work made from a budget has no Sites
		return w.Count
	}
	for _, site := range w.Sites {
		if IsUnsized(kind, site.Count, site.Bytes) {
			count += site.Count
		}
	}
	return count
}

// steadyCountRose reports whether the steady count rose, and nothing harmless explains that.
func steadyCountRose(kind event.Kind, before, after Work) bool {
	rose := after.Steady-before.Steady > countTolerance
	harmless := sameBytesBecameSteady(kind, before, after) || replacesLargerCopy(kind, before, after) || isRechunkedStream(before, after)
	return rose && !harmless
}

// sameBytesBecameSteady reports whether the steady count rose without the rise in bytes that new events would cause.
// That happens when the program makes a copy that a library used to make, because a library's copies have no steady
// count. It also happens when a run has small and large messages, and the small ones are handled in smaller batches:
// the steady count takes small messages for chunks of a large one. For events that cannot be batched, the raw count
// must be unchanged too.
func sameBytesBecameSteady(kind event.Kind, before, after Work) bool {
	sameCount := math.Abs(after.Count-before.Count) <= countTolerance
	sameBytes := math.Abs(after.Bytes-before.Bytes) < minByteRiseFor(after.Steady-before.Steady)
	return sameBytes && (sameCount || kind.CanBeBatched())
}

// minByteRiseFor returns the smallest rise in bytes that the given number of new events could cause. It assumes
// minEventBytes for each event, and halves the result to leave a margin.
func minByteRiseFor(events float64) float64 { return minEventBytes / 2 * events }

// replacesLargerCopy reports whether after copies clearly fewer bytes than before. If the steady count rose all the
// same, a new copy in the program has replaced larger copies that had no steady count: those inside a library, or those
// of a slice with pointers. If the number of copies and the message size are unchanged, any fall in bytes is enough.
func replacesLargerCopy(kind event.Kind, before, after Work) bool {
	low, _ := ByteRange(before, after)
	if SameSize(before, after) && math.Abs(after.Count-before.Count) <= countTolerance {
		low = before.Bytes
	}
	return kind == event.Copy && after.Bytes < low
}

// isRechunkedStream reports whether both runs look like the same stream, cut into a large and varying number of chunks.
// Even the steady count of such a stream varies, so only its bytes can be compared.
func isRechunkedStream(before, after Work) bool {
	const (
		manyChunks     = 50   // events per message
		wholeTolerance = 0.01 // a whole count suggests one event for each of many fields, and not chunks
	)
	_, high := ByteRange(before, after)
	varies := !isWhole(before.Steady, wholeTolerance) || !isWhole(after.Steady, wholeTolerance)
	return before.Steady > manyChunks && varies && after.Bytes <= high
}

// loopRunsMoreOften reports whether the raw count was a whole number per message, and rose together with the bytes.
// That detects one more iteration of a loop over small fields, which the steady count misses because it takes the
// fields for chunks of one message. More chunks would not add bytes. Copies are exempt, because buffers grow by
// copying.
func loopRunsMoreOften(kind event.Kind, before, after Work) bool {
	if kind == event.Copy || !isWholeCount(before.Count) || !SameSize(before, after) {
		return false
	}
	countRise := after.Count - before.Count
	return countRise > countTolerance && after.Bytes-before.Bytes > minByteRiseFor(countRise)
}

// bytesRose reports whether the bytes are above their [ByteRange]. If the count alone describes both runs
// (isCountSufficient), it compares bytes only for messages of the same size, and then not for a decompression, whose
// bytes depend on the content.
func bytesRose(kind event.Kind, before, after Work) bool {
	_, high := ByteRange(before, after)
	countSuffices := isCountSufficient(kind, before) && isCountSufficient(kind, after)
	bytesAreComparable := SameSize(before, after) && kind != event.Decompress
	return after.Bytes > high && (!countSuffices || bytesAreComparable)
}

// isCountSufficient reports whether the count alone describes w. That requires work without chunks or batches, so that
// the raw and steady counts agree. It never holds for copies, because some of them may be inside libraries.
func isCountSufficient(kind event.Kind, w Work) bool {
	return kind != event.Copy && math.Abs(w.Count-w.Steady) < countTolerance/2
}

func isWhole(count, tolerance float64) bool { return math.Abs(count-math.Round(count)) < tolerance }

// isWholeCount reports whether each message has the same number of events.
func isWholeCount(count float64) bool { return isWhole(count, countTolerance/2) }

// ByteRange returns the range of bytes per message to expect in after if the code has not changed. The bytes in before
// may or may not scale with the message size, so the range covers both cases.
//
// The range is wider if the message sizes differ, because buffers then also grow and overflow differently.
func ByteRange(before, after Work) (low, high float64) {
	const (
		growthFactor = 2 // growing a buffer costs 1 to 2, or 2 to 4, times its size: a factor of 2 either way
		extraPasses  = 2 // a message that outgrows a buffer is cut into chunks, and then joined again
	)
	ratio := sizeRatio(before, after)
	low = before.Bytes * min(ratio, 1)
	high = before.Bytes * max(ratio, 1)
	if !SameSize(before, after) {
		low = low/growthFactor - extraPasses*after.Size
		high = high*growthFactor + extraPasses*after.Size
	}
	slack := sizeTolerance*max(before.Size, after.Size) + bytesTolerance*before.Bytes + minEventBytes
	return low - slack, high + slack
}

// SameSize reports whether two runs are taken to have messages of the same size.
func SameSize(before, after Work) bool {
	return math.Abs(sizeRatio(before, after)-1) <= sizeTolerance
}

// sizeRatio returns by what factor the messages grew. A run without work has no size, so the factor is then 1.
func sizeRatio(before, after Work) float64 {
	if before.Size == 0 || after.Size == 0 || SizeIsDoubtful(before, after) {
		return 1
	}
	return after.Size / before.Size
}

// SizeIsDoubtful reports whether the message sizes of a and b may differ only because one run has a new copy of the
// payload. The sizes are then treated as equal. If the larger size was inferred from copies, a new copy looks like a
// larger message. Any of these signs suggests a new copy:
//
//   - The run with the larger size has more call stacks that copy.
//   - The smaller size was not inferred from copies.
//   - The smaller size is so much smaller that it was probably the size of a header.
func SizeIsDoubtful(a, b Work) bool {
	const minPayloadToHeaderRatio = 20
	if a.Size < b.Size {
		return SizeIsDoubtful(b, a)
	}
	larger, smaller := a, b
	differs := smaller.Size > 0 && larger.Size > (1+sizeTolerance)*smaller.Size
	if !differs || larger.SizeFrom != SizeFromCopies {
		return false
	}
	moreStacks := larger.CopyStacks > smaller.CopyStacks+countTolerance
	otherSource := smaller.SizeFrom != SizeFromCopies
	wasHeader := larger.Size > minPayloadToHeaderRatio*smaller.Size
	return moreStacks || otherSource || wasHeader
}

// IsNegligible reports whether a, the work of a call site, is left out of a lock file (stored baseline counts). Such
// work is so rare that its line in the file would change with every run.
func IsNegligible(kind event.Kind, a Amount) bool {
	roundsToZero := a.Count < 0.005 && a.Bytes < 0.5
	isOccasionalCost := kind.IsCost() && a.Count < countTolerance/2 && a.SteadyBytes == 0
	return roundsToZero || isOccasionalCost
}
