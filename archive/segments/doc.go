// Package segments keeps payloads in files that are only appended to, so that each payload is
// written once. It is half of an archive: a database remembers where each payload is.
//
// A [Dir] is a folder of segments, each a file named by its number. The caller chooses the
// [Place] of each append, and so knows where the committed payloads end: the next append
// overwrites whatever follows them, and [Dir.Cut] truncates it. A read checks the payload's
// CRC-32C. Reading a payload that did not reach the disk returns an error that wraps [ErrDamaged], never
// other bytes. A [Memory] keeps segments in memory, and checks only a payload's length.
//
// # What the caller must do
//
// Append to one segment at a time, also between processes: package sqlite appends under the
// database's write lock. An append is on the disk after [Dir.Sync] of its segment. A caller
// that commits a row before that must check the payload after a crash, or after an error that
// wraps [ErrUnsynced], with [Dir.Uncache] and [Dir.Read]. The caller also decides when a segment is full, and when it
// is removed.
//
// # Limits
//
// A Dir is safe for concurrent use and starts no goroutine. Until Close it holds open the segment of the last append
// and each segment that still needs an fsync, and keeps a buffer of 2 MiB outside of Go's heap.
package segments
