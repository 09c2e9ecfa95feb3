// Package analysis reads the file that a traced program wrote, and returns its runs: events by
// call stack, and findings.
//
// Since format 2 messages are declared, and every count is exact. Format 1 knew buffers by their
// content, so its messages are inferred: the files v1*.go keep such traces readable.
//
// Nothing here judges. Package verdict turns a [Trace] into a record.
package analysis
