package rule

// A trace counts a hand-written Marshal or Unmarshal method as an event only if the method calls no codec. Otherwise it
// counts the codec's call instead. So this method counts as one decode both with and without the new line:
//
//	func (f *Frame) UnmarshalWire(b []byte) error {
//		f.head, f.body = b[:20], b[20:]
//		return json.Unmarshal(f.body, &f.note) // new
//	}
//
// A single run cannot distinguish this method from a wrapper that does nothing but call the codec. Comparing two runs
// can: the new line lowers Amount.HandWritten and raises Amount.Delegated. In contrast, moving a codec's call into a
// new wrapper changes only Delegated, and replacing a method by a codec changes only HandWritten. The same holds for a
// hand-written hash that calls another hash.

// Displaced returns how many calls of hand-written methods the run "from" counts and the run "to" does not, because in
// "to" the methods call a codec, which is counted instead.
func Displaced(from, to Amount) float64 {
	displaced := min(from.HandWritten-to.HandWritten, to.Delegated-from.Delegated)
	if displaced <= countTolerance {
		return 0
	}
	return displaced
}

// WithDisplaced adds the [Displaced] calls of hand-written methods back to the counts of before and after, and reports
// whether there were any. It assumes that the methods still do work of their own, because the trace cannot show
// whether they do. It adds no bytes, because those are not known.
func WithDisplaced(before, after Work) (_, _ Work, changed bool) {
	handWritten := func(count float64) Amount { return Amount{Count: count, Steady: count, HandWritten: count} }
	inBefore := Displaced(after.Amount, before.Amount)
	inAfter := Displaced(before.Amount, after.Amount)
	before.Amount = before.Plus(handWritten(inBefore), 1)
	after.Amount = after.Plus(handWritten(inAfter), 1)
	return before, after, inBefore+inAfter > 0
}
