// Package analysis reads the file that a traced program wrote, and returns its runs: events by
// call stack, and findings.
//
// Since format 2 messages are declared, and every count is exact. Format 1 knew buffers by their
// content, so its messages are inferred: the files v1*.go keep such traces readable.
//
// Nothing here gives a verdict, and the thresholds for start-up and steady work are in package
// internal/evidence/rule. Package verdict turns a [Trace] into a record.
//
// A chain ([Chain]) is one call stack with the totals of its events. Own code is that of the main module and of
// modules in local directories. A cost is an allocation or a system call. A window is a period whose events the
// recorder has counted together, and its clock ticks with each declared message.
//
// # Start-up work
//
// Start-up work does not recur with the messages. The growth of a buffer that accumulates all messages is start-up.
// With --per, b.Loop or a loop to b.N in steps of 1, so is a call stack that does not run after the first quarter of
// the messages. With b.N, so is work that does not grow with b.N, measured against the run with b.N = 1. Work that
// grows with b.N is never start-up. Periodic work, a late initialization and a shutdown count like other work.
//
// # Steady allocations
//
// A line that allocates a whole number of times per message counts in full. Any other line counts once
// if it allocates for nearly every message, unless it refills a pool or grows a buffer. A slice or map
// that grows several times for each message counts twice. Bytes are those requested, before they are
// rounded to a size class.
//
// # Repeats
//
// A repeat is the same work on identical whole input, including keys and prefixes, in the same
// goroutine or on the same memory. It must affect a tenth of the messages. A goroutine outside the
// --per function or the benchmark's loop is taken to work on the latest message.
//
// Work that is repeated on a copy in another goroutine is not reported, because it could be another node's.
package analysis
