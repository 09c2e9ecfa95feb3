package diff_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// TestWholeVerdicts keeps complete verdicts on traces in a golden file, so that a reviewer sees how
// their clauses read together.
func TestWholeVerdicts(t *testing.T) {
	handle := func(works ...work) verdict.Record { return benchmark("Handle", 4000, works...) }
	untraced := func(r verdict.Record, what ...string) verdict.Record {
		r.Untraced = what
		r.Runs[0].Package = "example.org/relay"
		return r
	}
	// pooled inserts sync.Pool.Get as the caller of "box", so that its allocations are pool misses.
	pooled := func(r verdict.Record) verdict.Record {
		for i, chain := range r.Chains {
			if chain.Site == "relay.box" {
				r.Chains[i].Frames = slices.Insert(chain.Frames, 1, "sync.(*Pool).Get sync/pool.go:155")
			}
		}
		return r
	}
	const (
		ownCodec   = "example.org/relay looks like a codec. To count it, add to the events of msgpath-trace.yaml: 'encode=example.org/relay.CompressBlock'"
		library    = "example.org/fast looks like a codec. To count it, add to the events of msgpath-trace.yaml: 'decode=example.org/fast.Parse'"
		staleEvent = "decode=example.org/wire.Parse does not fit this version of its package"
	)
	var (
		decode     = work{"decode", "parse", 1, 1, 4000}
		hash       = work{"hash", "send", 1, 1, 4000}
		box        = work{"alloc", "box", 1, 1, 24}
		uneven     = work{"alloc", "fill", 10.5, 1, 336}
		smallCopy  = work{"copy", "check", 1, 1, 80}
		largeAlloc = work{"alloc", "fill", 1, 1, 1 << 20}

		recycling = pooled(handle(decode, work{"alloc", "box fill deliver", 0, 0, 0}))
		leaking   = pooled(handle(decode, work{"alloc", "box fill deliver", 1, 1, 24}))
		mixed     = joined(handle(hash), benchmark("Ack", 4000, box))
	)
	ownEvents := untraced(handle(decode),
		"compress=example.org/relay.CompressBlock is not in this version of its package",
		"compress=example.org/relay.(*Writer).Write does not fit this version of its package")
	texts := make(map[string]string)
	for name, tt := range map[string]struct{ before, after verdict.Record }{
		"allocations: beside an uneven number":     {handle(decode, uneven), handle(decode, uneven, box, work{"alloc", "send", 0.5, 0, 32})},
		"allocations: many more at an old line":    {handle(decode, box), handle(decode, work{"alloc", "box", 66, 3, 1584})},
		"allocations: many fewer at an old line":   {handle(decode, work{"alloc", "box", 66, 3, 1584}), handle(decode, box)},
		"allocations: some only become steady":     {handle(decode, uneven), handle(decode, work{"alloc", "fill", 22, 22, 704})},
		"allocations: more bytes in a library":     {handle(decode), handle(decode, work{"alloc", "fill", 3, 0, 4000})},
		"allocations: a library makes most":        {handle(decode, box, uneven), handle(decode, box, uneven, work{"alloc", "box check", 2, 2, 48}, work{"alloc", "fill check", 63, 0, 2016})},
		"order: a small copy, a large allocation":  {handle(decode), handle(decode, smallCopy, largeAlloc)},
		"order: a large copy, a small allocation":  {handle(decode), handle(decode, box, work{"copy", "send", 1, 1, 4000})},
		"order: both at one line":                  {handle(decode), handle(decode, work{"copy", "fill", 1, 1, 80}, largeAlloc)},
		"order: a hash stays first":                {handle(decode), handle(decode, hash, largeAlloc)},
		"order: savings":                           {handle(decode, smallCopy, largeAlloc), handle(decode)},
		"pool: a lost Put":                         {recycling, leaking},
		"pool: a new Put":                          {leaking, recycling},
		"pool: no edited caller":                   {handle(decode), pooled(handle(decode, box))},
		"pool: a rise beside its misses":           {leaking, pooled(handle(decode, work{"alloc", "box fill deliver", 1, 1, 24}, work{"alloc", "deliver", 1, 1, 32}))},
		"uncounted: the same, with a decode":       {handle(decode), handle(decode)},
		"uncounted: the same, without one":         {handle(hash), handle(hash)},
		"uncounted: the same, and silent":          {handle(box), handle(box)},
		"uncounted: one of two is silent":          {mixed, mixed},
		"uncounted: better, without a decode":      {handle(hash, box), handle(hash)},
		"uncounted: better, and silent":            {handle(box), handle()},
		"uncounted: one decode of two is gone":     {twoParses("Handle", 4000), oneParse("Handle", 4000)},
		"uncounted: the last decode is gone":       {handle(hash, decode), handle(hash)},
		"untraced: the package of the named line":  {untraced(handle(hash), ownCodec), untraced(handle(hash, box), ownCodec)},
		"untraced: a possible codec on both sides": {untraced(handle(decode), ownCodec, library), untraced(handle(decode), ownCodec, library)},
		"untraced: a new possible codec":           {untraced(handle(decode)), untraced(handle(decode), library)},
		"untraced: an event that does not fit":     {untraced(handle(decode), staleEvent), untraced(handle(decode), staleEvent)},
		"untraced: events of the own package":      {ownEvents, ownEvents},
		"work that varies":                         {traceRuns("copy", map[string]string{"log run": "223"}), traceRuns("copy", map[string]string{"log run": "323"})},
		"larger messages":                          {oneParse("Handle", 4000), oneParse("Handle", 8000)},
	} {
		options := diff.Options{StrictAllocs: true, Scope: &diff.Scope{Functions: []string{"deliver"}}}
		r := diff.Join(diff.Review(tt.before, tt.after, options))
		texts[name] = fmt.Sprintf("%s[exit code %d]\n", textOf(t, diff.WriteText, r), r.Exit)
	}
	golden.Cases(t, "testdata/traces.txt", texts)
}
