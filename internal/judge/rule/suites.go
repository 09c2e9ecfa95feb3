package rule

// A Suite holds the counts of one event in repeated runs of a package's tests, before and after a change. Unlike a
// benchmark, tests have no messages to divide by and may have hundreds of call stacks that vary, so only totals are
// compared.
type Suite struct {
	All     Spread
	Changed Spread // the part of All whose call stacks pass through a changed function
	Other   Spread // the rest
}

// MayDiffer reports whether the runs so far show a difference that further runs can confirm.
func (s Suite) MayDiffer() bool {
	all := s.All.rangesOf(ByCount)
	// If the total is the same in all runs, any work that the changed functions gained has only moved there.
	isSame := all.gap() == 0 && all.width() == 0
	return !isSame && (s.All.differsInEveryRun() || s.Changed.differsInEveryRun())
}

// Differs reports whether the runs establish a difference. If s.Other varies without a clear change, its noise could
// hide a difference in s.All. A difference in s.Changed is then enough, and onlyChanged reports that case.
func (s Suite) Differs() (differs, onlyChanged bool) {
	other := s.Other.rangesOf(ByCount)
	switch {
	case min(other.before.runs, other.after.runs) < RunsPerSide:
		return false, false
	case other.width() > 0 && other.gap() <= 0 && s.Changed.differsInEveryRun():
		return true, true
	}
	return s.All.differsInEveryRun(), false
}

// differsInEveryRun reports whether the gap between the counts before and after the change is wider than the range of
// either side, or one side has events in every run and the other has none. Once it returns false, adding runs to s
// cannot make it return true. So if the difference is only noise, the caller can usually stop after one repeat.
func (s Spread) differsInEveryRun() bool {
	r := s.rangesOf(ByCount)
	return r.gap() > r.width() || r.gap() > 0 && min(r.before.high, r.after.high) == 0
}
