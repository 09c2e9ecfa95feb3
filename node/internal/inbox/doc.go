// Package inbox feeds a node's messages to the application's inbox, in the order in which the archive
// has committed them.
//
// No stage waits for the application's database. [Feed.Add] queues a message in memory and [Feed.Run]
// has it accepted. While the database is slow or fails, the Feed keeps only the keys of messages, and
// [Feed.Follow] reads them from the archive later. A message that is in no archive waits in memory. If
// that is full too, or the database fails, it is lost and counted.
package inbox
