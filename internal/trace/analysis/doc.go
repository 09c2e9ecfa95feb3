// Package analysis reads the file that a traced program wrote, and returns its runs. A run has the counts of events,
// such as decodes, hashes and copies, by call stack. It also has findings, which are places that do redundant work.
//
// Since trace format 2, messages are declared: a message is one iteration of a benchmark, or one call of the function
// named by --per. Every count is exact. Format 1 identified buffers by their content, so its messages are inferred;
// the files v1*.go read such traces.
//
// This package gives no verdict: package verdict turns a [Trace] into a record. The thresholds for start-up work and
// steady allocations, both described below, are in package internal/judge/rule.
//
// A chain ([Chain]) is one call stack with the totals of its events. Own code is that of the main module and of
// modules in local directories. A cost is an allocation or a system call. A window is a period whose events the
// recorder has counted together. The recorder's clock is a logical one, which advances with each declared message,
// or with each event if no messages are declared.
//
// # Start-up work
//
// Start-up work is work that does not recur with the messages:
//
//   - the growth of a buffer that accumulates all messages
//   - with --per, b.Loop or a loop to b.N in steps of 1: a call stack that does not run after the first quarter of
//     the messages
//   - with b.N: work that does not grow with b.N, compared with the run with b.N = 1
//
// Work that grows with b.N is never start-up. Periodic work, a late initialization and a shutdown are not treated
// specially.
//
// # Steady allocations
//
// Steady allocations are those that do not depend on scheduling or garbage collection. If a source line allocates a
// whole number of times per message, all its allocations are steady. A line that allocates for nearly every message,
// but not a whole number of times, has one steady allocation per message. That does not apply to a line that refills a
// pool or grows a buffer. A slice or map that grows several times for each message has two steady allocations per
// message. Their bytes are the requested sizes, before the runtime rounds them to a size class.
//
// # Repeats
//
// A repeat is the same work done again in the same goroutine or on the same memory. The whole input must be identical,
// including keys and prefixes. A repeat is reported only if it affects at least a tenth of the messages. A goroutine
// outside the --per function or the benchmark's loop is assumed to work on the latest message.
//
// Work that is repeated on a copy in another goroutine is not reported, because it could be another node's.
package analysis
