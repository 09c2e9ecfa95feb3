package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

func allocated(bytes, steadyBytes float64) Work {
	return Work{Amount: Amount{Bytes: bytes, SteadyBytes: steadyBytes}, Size: 1000}
}

// withCopies returns w for a run that also makes the given number of copies, of 1,000 bytes each.
func (w Work) withCopies(copies float64) Work {
	w.Copies = Amount{Count: copies, Bytes: 1000 * copies}
	return w
}

func TestSteadyAllocationsRose(t *testing.T) {
	bySite := func(own, library float64) Work {
		w := work(own+library, own, 0)
		w.Sites = []Site{{"own", Amount{Count: own, Steady: own}}, {"library", Amount{Count: library}}}
		return w
	}
	// marshals returns the allocations of Marshal and of a noisy handler. One of the handler's allocations is steady.
	marshals := func(count, steady, handler float64) Work {
		w := work(count+handler, steady+1, 0)
		w.Sites = []Site{{"Marshal", Amount{Count: count, Steady: steady}}, {"handle", Amount{Count: handler, Steady: 1}}}
		return w
	}
	table[bool]{
		"no longer exempt, with noise": {steadyAllocationsRose(marshals(1, 0, 20.1), marshals(1, 1, 21.2)), false},
		"and with a second allocation": {steadyAllocationsRose(marshals(1, 0, 20.1), marshals(2, 2, 21.2)), true},
		"under half an allocation":     {steadyAllocationsRose(work(1, 1, 0), work(2, 1.49, 0)), false},
		"over half":                    {steadyAllocationsRose(work(1, 1, 0), work(2, 1.51, 0)), true},
		"beside a library's noise":     {steadyAllocationsRose(bySite(3, 120.4), bySite(4, 117.9)), true},
		"taken over from a library":    {steadyAllocationsRose(work(5, 1, 0), work(5, 2, 0)), false},
		"a varying number is whole":    {steadyAllocationsRose(work(15, 1, 0), work(28, 28, 0)), false},
		"and most of it is new":        {steadyAllocationsRose(work(14, 1, 0), work(28, 28, 0)), true},
		"timers in a long iteration":   {steadyAllocationsRose(work(1, 1, 0).withCopies(3100), work(4, 4, 0)), false},
		"in a shorter one":             {steadyAllocationsRose(work(1, 1, 0).withCopies(2900), work(4, 4, 0)), true},
	}.check(t)
}

func TestSteadyBytesRose(t *testing.T) {
	before := allocated(5000, 4000)
	table[bool]{
		"within the tolerance":  {SteadyBytesRose(before, allocated(5143, 4143)), false},
		"beyond it":             {SteadyBytesRose(before, allocated(5145, 4145)), true},
		"in a long iteration":   {SteadyBytesRose(before.withCopies(2), allocated(5145, 4145)), false},
		"more misses of a pool": {SteadyBytesRose(before, allocated(25_000, 4000)), false},
		"bytes became steady":   {SteadyBytesRose(before, allocated(5490, 5000)), false},
		"and most are new":      {SteadyBytesRose(before, allocated(5510, 5000)), true},
		"larger messages":       {SteadyBytesRose(before, allocated(10_000, 8000).withSize(2000)), false},
	}.check(t)
}

func TestRawCountRose(t *testing.T) {
	rose := func(before, after float64) bool { return rawCountRose(work(before, 0, 0), work(after, 0, 0)) }
	table[bool]{
		"a fifth write":             {rose(4, 5), true},
		"writes in varying batches": {rose(0.3, 1.19), false},
		"about one more":            {rose(0.3, 1.21), true},
		"less than half more":       {rose(4.3, 6.4), false},
		"more than half more":       {rose(4.3, 6.5), true},
	}.check(t)
}

func TestIsAdvisory(t *testing.T) {
	table[bool]{
		"work":                 {IsAdvisory(event.Hash, Change{By: ByCount}, false), false},
		"allocations":          {IsAdvisory(event.Alloc, Change{By: BySteady}, false), true},
		"enforced allocations": {IsAdvisory(event.Alloc, Change{By: BySteady}, true), false},
		"their raw count":      {IsAdvisory(event.Alloc, Change{By: ByCount}, true), true},
		"their raw bytes":      {IsAdvisory(event.Alloc, Change{By: ByBytes}, true), true},
		"confirmed":            {IsAdvisory(event.Alloc, Change{By: ByBytes, IsConfirmed: true}, true), false},
		"and not enforced":     {IsAdvisory(event.Alloc, Change{By: ByBytes, IsConfirmed: true}, false), true},
	}.check(t)
}
