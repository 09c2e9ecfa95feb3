package rule

// A Suite is how often one event occurs in the repeated runs of a package's tests. Unlike a benchmark, a suite has
// no messages to divide by and may have hundreds of call stacks that vary, so only its totals are compared.
type Suite struct {
	All     Spread
	Changed Spread // the part of All whose call stacks pass through a changed function
	Other   Spread // the rest
}

// MayDiffer reports whether the runs so far show a difference that further runs can confirm.
func (s Suite) MayDiffer() bool {
	all := s.All.rangesOf(ByCount)
	isSame := all.gap() == 0 && all.width() == 0 // any work that the changed functions gained has only moved
	return !isSame && (s.All.differsInEveryRun() || s.Changed.differsInEveryRun())
}

// Differs reports whether the runs establish a difference. If onlyChanged is true, the difference is in s.Changed
// and not in s.All, because s.Other merely varies and would hide it.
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

// differsInEveryRun reports whether the gap between the sides' counts is wider than the range of either side, or only
// one side has any events. Once the result is false no further run makes it true, so with mere noise the caller can
// usually stop after one repeat.
func (s Spread) differsInEveryRun() bool {
	r := s.rangesOf(ByCount)
	return r.gap() > r.width() || r.gap() > 0 && min(r.before.high, r.after.high) == 0
}
