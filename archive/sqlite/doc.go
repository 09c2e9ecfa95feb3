// Package sqlite is an archive backend in one SQLite database, in memory or in a file,
// through modernc.org/sqlite, which needs no C compiler.
//
// A database in memory is one connection, which a query hands to a writer after any row, and then goes
// on from there. It ends with [Database.Close]. A file has one
// connection that writes, one that checkpoints, four for queries and two that read for the retention
// and for fsyncs, in write-ahead log mode: nothing but a query waits for a query. Several processes may have one
// file open, and a writer waits up to 10 s for the others. But a file is the archive of
// one node: a second node would take the first one's messages for its own and not deliver
// them. So a node opens its file with Options.Exclusive, which a second node cannot do, while
// backup and other tools still read it. Several nodes share a database of package postgres.
//
// # Files
//
// FILE has the rows and the payloads under 4 KiB. Larger payloads are appended to segments
// of 256 MiB in the folder FILE.payloads (package segments), so that each is written once,
// and not into the log and then into the file. Copy or move both together: a file without
// its folder is refused. A file written by a newer release is refused too. FILE.lock
// names the process that has the file for itself, and may be left behind. In a working directory behind a
// symbolic link, name FILE without "..".
//
// If FILE is missing or empty, Open begins a new archive. It first moves the payloads and the log of the
// former one into a new folder FILE.replaced-N, and logs a warning. Nothing deletes that folder, and no retention
// counts it. To get the former archive back, move its file into that folder and [Restore] it from there: put back
// alone, it would take the new segments for its own. Open moves files only under the lock of Options.Exclusive, which
// it takes for that moment if need be, and never with Options.ReadOnly. It fails if it cannot move them.
//
// If FILE.payloads is a link or a mount point, its segments move to FILE.payloads/replaced-N, and Restore cannot
// replace it. Move the new FILE, its log and its segments away, and put back the former FILE and all that was moved.
//
// [Backup] copies a file that is in use, and [Restore] puts the copy back. Open refuses a file beside
// the log FILE-wal of another archive or of a later state, and a backup beside other payloads than
// its own. The header fields user_version and application_id are reserved for this, and Open raises
// schema_version. Open may miss the later log of a copy that was made by other means during a checkpoint,
// or before a checkpoint by another program.
//
// Nothing shrinks FILE. Later inserts use the pages of deleted rows again. To get the space
// back, run VACUUM while nobody has the file open. A segment is removed when no row has a
// payload in it and a later segment has begun.
//
// With Options.RetainBytes, and an archive.Archive that keeps as much, the files together take at
// most 1.2 times as many bytes, from 100 MiB on: the log and a segment take an eighth then. Where a segment
// stays because of a few messages, Linux gets the space of the others back; on other systems the
// files can take up to twice as much after store-sync has fetched many old messages. Only whole blocks
// are freed, so the same can happen on Linux while deleted payloads of a few KiB alternate with ones that stay.
//
// Options.Pruned sizes the log and the segments in the same way by what the archive holds. When the
// log has reached its size, new queries wait until the running ones have ended and it can restart.
//
// Beside a long reader, as [Backup] and [Database.Check] are, this bound does not hold: the log FILE-wal grows
// with every insert and delete until the reader ends. Later inserts cut the log off again.
//
// Open migrates a file of an earlier release in transactions. That reads every row and needs free space of
// up to 1.5 times the size of FILE. SQLite sorts in its temporary directory, or beside FILE if it finds none.
// There is no downgrade. What a migration adds to the size of the same messages, such as a new index, is
// stored as an allowance that [Database.Size] leaves out from then on, so that the retention keeps them all.
// The files may exceed the bound of Options.RetainBytes by that allowance.
//
// # Durability
//
// A killed process loses no message that Insert has returned for. With [SyncEach] a loss of
// power takes none either, on a system that reports a failed fsync to all who have the file open, as
// Linux does since 4.13. With [SyncLater] it may take the latest: payloads and then the log
// are fsynced every second (Options.Interval), and by [Database.Checkpoint] and Close. Open
// then deletes the rows without a payload, and [Database.Lost] returns their number; rows that
// went with the log cannot be counted.
//
// Every row that is selected with its message is checked, and every payload in a segment. A wrong
// checksum makes the row Damaged. [Database.Check] looks for damage in pages and indexes.
//
// Fsyncs and checkpoints run in the background, one at a time, and Close waits for them.
// Inserts block when 128 MiB were written beside a checkpoint. A failure costs no insert: it is
// repeated every second, and [Database.Ready] returns it meanwhile. After a failed fsync nobody
// knows what the disk has. The next insert then opens the file again, which reads the log and the
// latest payloads from the disk, and goes on if an fsync works. Running queries are interrupted and repeated.
//
// All checkpoints are made in one place, because SQLite's automatic ones would swallow the error of a
// failed fsync. For the same reason the last connection to close is read-only. A segment is removed
// only after the log that says so has been fsynced.
//
// # Costs
//
// An insert costs the same however many rows there are. A look-up by hash takes one step
// for each 32,768 rows. A selection by content topic reads its limit of rows for each pair of content
// and pubsub topic, and all rows that share the timestamp of the last one. A selection by pubsub topic alone
// passes over the rows of other topics. The size of the archive is kept in a table, not counted.
//
// SQLite copies what is stored in a row, on its way in and out. A payload in a segment is
// written from the message's own memory, and a batch of 256 KiB or more through one buffer
// around the page cache. In memory a large payload is kept as it is, unless its received
// buffer is much larger, and a reader gets the same bytes: nobody may change them.
//
// The package has no limit on the size of the database.
package sqlite
