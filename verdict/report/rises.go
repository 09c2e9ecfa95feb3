package report

import (
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// countCell is a count per message in a countsTable or a totalsTable, or a figure in a timesTable.
// The page marks it if it has a rise.
type countCell struct {
	Count string
	Rise  string // such as "+1", or "+100 kB" if only the bytes rose; "" if nothing rose
	ID    string // "" unless a link leads to the cell
	Label string // replaces the column's heading on a phone, where the cell stands below its row; usually ""
}

// newCountCell returns the cell of a count, given the changes at all places that the count adds up. The cell has a rise
// if those changes together add events or bytes.
func newCountCell(count string, changes []diff.Change) countCell {
	const floatError = 1e-7 // left by changes that cancel out; roundingError would hide one more event in a long run
	var addedEvents, addedBytes float64
	for _, c := range changes {
		addedEvents += c.After - c.Before
		addedBytes += c.BytesAfter - c.BytesBefore
	}
	cell := countCell{Count: count}
	switch {
	case addedEvents > floatError:
		cell.Rise = "+" + formatCount(addedEvents)
	case addedBytes > floatError:
		cell.Rise = "+" + verdict.FormatValue("bytes", addedBytes)
	}
	return cell
}

func (c countCell) isLinked() bool { return c.ID != "" }

func (c countCell) String() string {
	if c.Rise == "" {
		return c.Count
	}
	return c.Count + " (" + c.Rise + ")"
}

// changeIndex has the counts that rose or fell in a comparison.
type changeIndex struct {
	byPlace  map[verdict.Place][]diff.Change
	bySeries map[verdict.Series][]diff.Change

	risenTimes []diff.Time // the times and sampled allocations that rose
}

// indexChanges returns the changes of r, which may be nil.
func indexChanges(r *diff.Result) changeIndex {
	if r == nil {
		return changeIndex{}
	}
	index := changeIndex{
		byPlace:  make(map[verdict.Place][]diff.Change),
		bySeries: make(map[verdict.Series][]diff.Change),
	}
	for _, cause := range r.Causes {
		for _, c := range cause.Places {
			index.byPlace[c.Place] = append(index.byPlace[c.Place], c)
			index.bySeries[c.Series] = append(index.bySeries[c.Series], c)
		}
	}
	for _, s := range r.Headline() {
		index.risenTimes = append(index.risenTimes, s.Times...)
	}
	return index
}
