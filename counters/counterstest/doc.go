// Package counterstest checks counts in plain Go tests, and reports them in benchmarks.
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
// With a Set for each node, call [PerOp] for each: their counts add up.
//
// # A build that does not count
//
// Without the build tag msgpathcounters there are no counts, so a test of counts cannot pass:
// [Exact] skips the test and names the tag, and [PerOp] reports no metric. A test that calls
// [Require] fails instead, as CI may want.
//
// # Limits
//
// Counts are compared without a tolerance. The work must have ended before [Exact] is called.
// The package checks neither time nor memory, and starts no goroutine.
package counterstest
