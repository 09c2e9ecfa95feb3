package rule

// A hand-written Marshal or Unmarshal method counts as an event only if it calls no codec. Otherwise
// the codec counts in its place, so a method that gains such a call keeps its count:
//
//	func (f *Frame) UnmarshalWire(b []byte) error {
//		f.head, f.body = b[:20], b[20:]
//		return json.Unmarshal(f.body, &f.note) // new
//	}
//
// One run cannot tell such a method from one that only delegates. Two runs can: Amount.HandWritten falls as
// Amount.Delegated rises. Extracting a call of a codec into a new method changes only Delegated, and replacing a
// method by a codec changes only HandWritten. The same holds for a hand-written hash that calls another hash.

// Displaced returns how many events count as hand-written methods in the run from, and as a codec inside such a
// method in the run to.
func Displaced(from, to Amount) float64 {
	displaced := min(from.HandWritten-to.HandWritten, to.Delegated-from.Delegated)
	if displaced <= countTolerance {
		return 0
	}
	return displaced
}

// WithDisplaced adds to each run the events of hand-written methods that a codec has [Displaced] in that run, and
// reports whether there were any. The methods may have stopped doing work of their own, but nothing shows that. It
// adds no bytes, because those are not known.
func WithDisplaced(before, after Work) (_, _ Work, changed bool) {
	events := func(count float64) Amount { return Amount{Count: count, Steady: count, HandWritten: count} }
	inBefore := Displaced(after.Amount, before.Amount)
	inAfter := Displaced(before.Amount, after.Amount)
	before.Amount = before.Plus(events(inBefore), 1)
	after.Amount = after.Plus(events(inAfter), 1)
	return before, after, inBefore+inAfter > 0
}
