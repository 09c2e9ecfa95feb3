package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

func TestRise(t *testing.T) {
	table[Measure]{
		"the same":                       {Rise(event.Hash, work(1, 1, 1000), work(1, 1, 1000)), Unchanged},
		"a second hash":                  {Rise(event.Hash, work(1, 1, 1000), work(2, 2, 2000)), BySteady},
		"one more turn of a loop":        {Rise(event.Hash, work(5, 1, 500), work(6, 1, 600)), ByCount},
		"a larger copy in a library":     {Rise(event.Copy, work(1, 0, 1000), work(1, 0, 1500)), ByBytes},
		"one more allocation":            {Rise(event.Alloc, work(150.3, 20, 0), work(151.1, 21, 0)), BySteady},
		"the same stream in more chunks": {Rise(event.Copy, work(153614, 16381.09, 1643e6), work(167901, 17473.41, 1644e6)), Unchanged},
		"the stream once more":           {Rise(event.Copy, work(153614, 16381.09, 1643e6), work(161800, 24567.3, 2179e6)), BySteady},
	}.check(t)
}

func TestSteadyCountRose(t *testing.T) {
	table[bool]{
		"messages in flight":        {steadyCountRose(event.Hash, work(1, 1, 1000), work(1.09, 1.09, 1090)), false},
		"more than those":           {steadyCountRose(event.Hash, work(1, 1, 1000), work(1.11, 1.11, 1110)), true},
		"taken over from a library": {steadyCountRose(event.Copy, work(1, 0, 1000), work(1, 1, 1000)), false},
		"in place of two copies":    {steadyCountRose(event.Copy, work(2, 0, 2000), work(1, 1, 1000)), false},
		"one more of many fields":   {steadyCountRose(event.Copy, work(100, 100, 1e5), work(101, 101, 1e5+64)), true},
	}.check(t)
}

func TestSameBytesBecameSteady(t *testing.T) {
	before := work(1, 0, 1000)
	table[bool]{
		"too few bytes for an event": {sameBytesBecameSteady(event.Copy, before, work(1, 1, 1031)), true},
		"enough for one":             {sameBytesBecameSteady(event.Copy, before, work(1, 1, 1033)), false},
		"smaller batches":            {sameBytesBecameSteady(event.Encode, before, work(2, 1, 1000)), true},
		"a second signature":         {sameBytesBecameSteady(event.Sign, before, work(2, 1, 1000)), false},
	}.check(t)
}

func TestReplacesLargerCopy(t *testing.T) {
	before := work(2, 0, 2000)
	table[bool]{
		"clearly fewer bytes": {replacesLargerCopy(event.Copy, before, work(1, 1, 1815)), true},
		"about as many":       {replacesLargerCopy(event.Copy, before, work(1, 1, 1817)), false},
		"offsets for strings": {replacesLargerCopy(event.Copy, work(1, 0, 192), work(1, 1, 96)), true},
		"a larger list":       {replacesLargerCopy(event.Copy, work(1, 0, 192), work(1, 1, 288)), false},
		"no copy":             {replacesLargerCopy(event.Hash, before, work(1, 1, 1000)), false},
	}.check(t)
}

func TestIsRechunkedStream(t *testing.T) {
	table[bool]{
		"many chunks":   {isRechunkedStream(work(51, 50.5, 1e5), work(60, 60, 1e5)), true},
		"few chunks":    {isRechunkedStream(work(50, 49.5, 1e5), work(60, 60, 1e5)), false},
		"whole numbers": {isRechunkedStream(work(51, 51, 1e5), work(60, 60.009, 1e5)), false},
		"nearly whole":  {isRechunkedStream(work(51, 51, 1e5), work(60, 60.011, 1e5)), true},
		"more bytes":    {isRechunkedStream(work(51, 50.5, 1e5), work(60, 60, 1.1e5)), false},
	}.check(t)
}

func TestLoopRunsMoreOften(t *testing.T) {
	table[bool]{
		"one more field":    {loopRunsMoreOften(event.Hash, work(5.04, 1, 500), work(6, 1, 600)), true},
		"a varying number":  {loopRunsMoreOften(event.Hash, work(5.06, 1, 500), work(6, 1, 600)), false},
		"more chunks":       {loopRunsMoreOften(event.Hash, work(5, 1, 500), work(6, 1, 500)), false},
		"larger messages":   {loopRunsMoreOften(event.Hash, work(5, 1, 500), work(6, 1, 600).withSize(1200)), false},
		"a buffer's growth": {loopRunsMoreOften(event.Copy, work(5, 1, 500), work(6, 1, 600)), false},
	}.check(t)
}

func TestBytesRose(t *testing.T) {
	once := work(1, 1, 1000)
	table[bool]{
		"within the range":             {bytesRose(event.Hash, once, work(1, 1, 1173)), false},
		"above it":                     {bytesRose(event.Hash, once, work(1, 1, 1175)), true},
		"other content to decompress":  {bytesRose(event.Decompress, once, work(1, 1, 2000)), false},
		"one hash of a larger message": {bytesRose(event.Hash, once, work(1.04, 1, 9e4).withSize(2000)), false},
		"chunks of a larger message":   {bytesRose(event.Hash, once, work(1.06, 1, 9e4).withSize(2000)), true},
		"copies of a larger message":   {bytesRose(event.Copy, once, work(1, 1, 9e4).withSize(2000)), true},
	}.check(t)
}

func TestByteRange(t *testing.T) {
	before := work(1, 1, 10_000)
	low, high := ByteRange(before, before)
	lowIfLarger, highIfLarger := ByteRange(before, before.withSize(2000))
	numbers{
		"low":                  {low, 10_000 - 264},
		"high":                 {high, 10_000 + 264},
		"low, twice the size":  {lowIfLarger, 5000 - 4000 - 364},
		"high, twice the size": {highIfLarger, 40_000 + 4000 + 364},
	}.check(t)
}

func TestSameSize(t *testing.T) {
	w := work(1, 1, 1000)
	table[bool]{
		"nearly":  {SameSize(w, w.withSize(1099)), true},
		"larger":  {SameSize(w, w.withSize(1101)), false},
		"no work": {SameSize(w, Work{}), true},
	}.check(t)
}

func TestSizeIsDoubtful(t *testing.T) {
	copies := func(size, stacks float64) Work { return Work{Size: size, SizeFrom: SizeFromCopies, CopyStacks: stacks} }
	declared := Work{Size: 100, SizeFrom: SizeDeclared, CopyStacks: 1}
	table[bool]{
		"larger messages":          {SizeIsDoubtful(copies(100, 1), copies(1999, 1)), false},
		"a header, then a payload": {SizeIsDoubtful(copies(100, 1), copies(2001, 1)), true},
		"one more call stack":      {SizeIsDoubtful(copies(200, 2), copies(100, 1)), true},
		"with the same size":       {SizeIsDoubtful(copies(109, 2), copies(100, 1)), false},
		"copies took over":         {SizeIsDoubtful(declared, copies(200, 1)), true},
		"the larger is declared":   {SizeIsDoubtful(declared, copies(50, 0)), false},
	}.check(t)
}

func TestIsNegligible(t *testing.T) {
	table[bool]{
		"rare":                     {IsNegligible(event.Copy, Amount{Count: 0.0049, Bytes: 0.49}), true},
		"less rare":                {IsNegligible(event.Copy, Amount{Count: 0.0051}), false},
		"rare and large":           {IsNegligible(event.Copy, Amount{Count: 0.001, Bytes: 0.51}), false},
		"an occasional allocation": {IsNegligible(event.Alloc, Amount{Count: 0.049, Bytes: 900}), true},
		"a frequent one":           {IsNegligible(event.Alloc, Amount{Count: 0.051}), false},
		"one with steady bytes":    {IsNegligible(event.Alloc, Amount{Count: 0.049, Bytes: 900, SteadyBytes: 900}), false},
	}.check(t)
}
