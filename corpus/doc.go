// Package corpus records the messages that a node received in files, so that a benchmark can
// run with real traffic.
//
// [Writer.Record] queues a message and never blocks, [Writer.Run] writes the queue, and [Read]
// returns the messages in the order of arrival. A file that was cut or damaged, or is no
// corpus, is an error with the record and its offset.
//
// # Format
//
// A file is a header, records and an end mark. The header is the text
// "msgpath corpus 1\n", 17 bytes. A record is
//
//	length    unsigned varint, of body in bytes, 1 to MaxRecord
//	body      arrival   8 bytes, Unix time in ns, signed, big-endian
//	          topic     unsigned varint length, then the pubsub topic
//	          message   the rest: the bytes that came over the wire
//	checksum  4 bytes, little-endian: CRC-32C of the header and of all lengths
//	          and bodies up to here
//
// and the end mark is a record of length 0, without a body. Since the checksum covers all
// records before it, a missing or moved record is found like a changed byte. The end mark
// shows that the file was not cut between two records.
//
// The format is this package's own because libp2p's traces have no messages, a packet capture is
// encrypted, and an archive keeps fields and not bytes.
//
// # Files
//
// A file has at most Options.MaxBytes. When it is full, and when a new Writer finds one, FILE
// becomes FILE.1, FILE.1 becomes FILE.2 and so on, and the oldest beyond Options.Files is
// removed. A file that is no corpus is never renamed or removed.
//
// Messages reach the file when it is full, at Close and every second. A killed process loses
// the later ones and leaves a file without an end mark. Read returns its whole records and then
// an error; the next Writer with the same path repairs it. Nothing is fsynced.
//
// # Run, Close and failure
//
// [Create] opens the file and starts nothing. Run writes until its context ends or Close is
// called, and then the messages that are still queued. Close ends Run, waits for it, and closes the file. A
// failed write turns recording off: it is logged once, later messages count as Failed, and Run
// goes on until it is told to stop.
//
// # Limits
//
// The queue has room for [QueueMessages] messages of [QueueBytes] in all. A message without
// room is dropped and counted, and so is one that no file can hold. The Writer keeps the bytes
// of a message without copying them. One Writer may use a path at a time; nothing checks that.
package corpus
