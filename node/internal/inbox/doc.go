// Package inbox feeds a node's messages to the inbox, the application's durable queue of incoming messages, in the
// order in which the archive has committed them.
//
// No stage of the relay waits for the application's database. [Feed.Add] queues a message in memory, and [Feed.Run]
// passes it to the [Delivery]. The Delivery accepts the message by committing it to that database with a receipt,
// the record by which it recognises the message later. While the database is slow or fails, the Feed keeps only the
// keys of messages, and [Feed.Follow] reads the messages from the archive later. A message that is in no archive waits
// in the queue. If the queue is full, or the database fails, such a message is lost and counted.
//
// A scan goes through the archive and passes on the messages that have no receipt. It finds the messages whose keys
// the Feed does not have, as after a crash.
package inbox
