// Package gate judges a run by budgets: limits that people agreed on and wrote down. It
// measures nothing, reads no results and knows no relay.
//
// A budget is a YAML file. Unknown fields are errors.
//
//	settings: {messages: 1000}   # all but counts are judged only in runs with these
//	limits:
//	  - name: a relayed message is decoded once on the zero-copy path
//	    scenario: macro          # absent: every scenario
//	    path: zerocopy           # absent: every path
//	    node: receiver           # name or role; absent: the sum over all nodes
//	    site: relay.validator    # absent: the sum over all sites
//	    metric: decodes/msg      # of counts, memory or times, as "latency p99"
//	    max: 1                   # or min, or both, or equal
//	    change: 2%               # how much worse than in the base, also as a number
//	    better: higher           # for change; absent: lower, except for rates and by Unit lines
//	    traced: {count: 4, steady: 1, bytes: 9 kB, size: 4 kB}  # in place of these, see [Traced]
//	    warn: true               # say so and do not fail
//	    optional: true           # skip the limit where it matches nothing
//	    reason: the validator decodes, and everything after it shares the result
//
// All of scenario to metric can be lists, and all but metric can have * for any characters.
// The limit then holds for each figure by itself. This budget allows no count to rise
// anywhere:
//
//	limits:
//	  - node: "*"
//	    site: "*"
//	    metric: [decodes/msg, hashes/msg, id hashes/msg, encodes/msg, copies/msg]
//	    change: 0%
//
// Numbers take B, kB, MB, GB (powers of 1000), ns, µs, ms and s. A metric may also be a unit as go
// test prints it, such as allocs/op or p99-ns, and a bare number is then in that unit.
//
// A count must hold in every single run, because it is exact; memory and times in the
// median. A figure that was not counted or measured never passes. A limit that matches
// nothing in the run, or is for other settings, fails unless it is optional.
//
// Everything is a function of its arguments. There is nothing to run and nothing to close.
package gate
