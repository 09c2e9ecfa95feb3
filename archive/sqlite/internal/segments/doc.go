// Package segments keeps payloads in files that are only appended to, so that each payload is
// written once. An archive uses it together with a database, which records where each payload is.
//
// A [Dir] is a folder of segments, each a file named by its number. The caller chooses the [Place] (segment and offset)
// of each append, so it is the caller that tracks where the committed payloads end. Bytes after that point are
// overwritten by the next append, or removed by [Dir.Cut]. A read checks the payload's
// CRC-32C. Reading a payload that did not reach the disk returns an error that wraps [ErrDamaged], never
// other bytes. A [Memory] keeps segments in memory, and checks only a payload's length.
//
// # What the caller must do
//
// Append to one segment at a time, even if several processes share the folder: package sqlite ensures that with the
// database's write lock. An append is on the disk after [Dir.Sync] of its segment. If the caller commits a payload's
// database row before that Sync, it must verify the payload after a crash, or after an error that wraps [ErrUnsynced].
// To do so, call [Dir.Uncache] and then [Dir.Read]: the operating system's page cache may hold data that the disk does
// not, and on Linux Uncache drops the segment's clean pages from it. The caller also decides when a segment is full,
// and when it is removed.
//
// # Limits
//
// A Dir is safe for concurrent use and starts no goroutine. Until Close it holds open the segment of the last append
// and each segment that still needs an fsync, and keeps a buffer of 2 MiB outside of Go's heap.
package segments
