// Package analysis reads the file that a traced program wrote, and returns its runs: events by
// call stack, and findings.
//
// Since trace format 2, messages are declared: a message is one iteration of a benchmark, or one call of the function
// named by --per. Every count is exact. Format 1 identified buffers by their content, so its messages are inferred;
// the files v1*.go read such traces.
//
// Nothing here gives a verdict, and the thresholds for start-up and steady work are in package
// internal/evidence/rule. Package verdict turns a [Trace] into a record.
//
// A chain ([Chain]) is one call stack with the totals of its events. Own code is that of the main module and of
// modules in local directories. A cost is an allocation or a system call. A window is a period whose events the
// recorder has counted together. The recorder's clock is a logical one, which advances with each declared message.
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
// whole number of times per message, all its allocations are steady. Any other line has one steady allocation per
// message if it allocates for nearly every message, unless it refills a pool or grows a buffer. A slice or map that
// grows several times for each message has two. Bytes are those requested, before they are rounded to a size class.
//
// # Repeats
//
// A repeat is the same work done again in the same goroutine or on the same memory. The whole input must be identical,
// including keys and prefixes. A repeat is reported only if it affects at least a tenth of the messages. A goroutine
// outside the --per function or the benchmark's loop is assumed to work on the latest message.
//
// Work that is repeated on a copy in another goroutine is not reported, because it could be another node's.
package analysis
