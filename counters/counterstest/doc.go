// Package counterstest checks the counts of package counters in Go tests, and reports them in benchmarks.
//
//	func TestCounts(t *testing.T) {
//		set := counters.New()
//		relay(set, 100) // whatever does the work
//		counterstest.Exact(t, set, map[string]counters.Counts{
//			"relay.validator": {Decodes: 100},
//			"relay.handler":   {Hashes: 100, HashedBytes: 6_400},
//		})
//	}
//
//	func BenchmarkRelay(b *testing.B) {
//		set := counters.New()
//		defer counterstest.PerOp(b, set)()
//		for b.Loop() {
//			relay(set, 1)
//		}
//	}
//
// If each node has its own Set, call [PerOp] for each Set. The benchmark reports the sum of their counts.
//
// # Builds without counting
//
// Without the build tag msgpathcounters there are no counts, so a test of counts cannot pass:
// [Exact] skips the test and names the tag, and [PerOp] reports no metric. A test that calls
// [Require] fails instead, which lets CI detect a missing tag.
//
// # Limits
//
// Counts are compared without a tolerance. The work must have ended before [Exact] is called.
// The package checks neither time nor memory, and starts no goroutine.
package counterstest
