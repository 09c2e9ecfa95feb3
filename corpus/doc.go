// Package corpus records the messages that a node receives, so that a benchmark can run with real traffic.
// A corpus is a file of such messages.
//
// [Writer.Record] queues a message and never blocks, [Writer.Run] writes the queue, and [Read]
// returns the messages in the order of arrival. For a file that is truncated, corrupt or not a
// corpus, Read returns an error that says where in the file it stopped.
//
// # Format
//
// A file is a header, records and an end mark. The header is the text
// "msgpath corpus 1\n", 17 bytes. A record is
//
//	length    unsigned varint: the size of body in bytes, 1 to MaxRecord
//	body      arrival   8 bytes, Unix time in ns, signed, big-endian
//	          topic     unsigned varint length, then the pubsub topic
//	          message   the rest: the bytes that came over the wire
//	checksum  4 bytes, little-endian: CRC-32C of the header and of all lengths
//	          and bodies up to here
//
// and the end mark is a record of length 0, without a body. Since the checksum covers all
// records before it, a missing or moved record is detected just as a changed byte is. The end mark
// shows that the file was not cut between two records.
//
// The package has a format of its own because libp2p's traces do not contain the messages, a packet
// capture is encrypted, and an archive stores a message's fields and not its wire bytes.
//
// # Files
//
// FILE stands for Options.Path. A file has at most Options.MaxBytes. The files are rotated when FILE is full, and
// when Create finds that FILE exists: FILE becomes FILE.1, FILE.1 becomes FILE.2 and so on. If there are already
// Options.Files files, the oldest is removed. A file that is not a corpus is never renamed or removed.
//
// Writes are buffered, and flushed every second, when the file is full and at Close. A killed process loses
// the unflushed messages and leaves a file without an end mark. Read returns that file's complete records
// and then an error; the next Writer with the same path repairs the file. Nothing is fsynced.
//
// # Run, Close and failure
//
// [Create] opens the file and starts no goroutine. Run writes until its context ends or Close is called. Before
// it returns, it writes the messages that are still queued. Close ends Run, waits for it, and closes the file.
// A failed write turns recording off: the error is logged once, later messages count in Stats.Failed, and Run
// keeps running until its context ends or Close is called.
//
// # Limits
//
// The queue holds at most [QueueMessages] messages, of [QueueBytes] in total. A message that does not fit
// is dropped and counted, and so is one that is too large for any file. The Writer keeps the bytes
// of a message without copying them. Only one Writer may use a path at a time; nothing checks that.
package corpus
