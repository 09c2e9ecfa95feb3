// Package backfill decides which of the messages that store sync fetches reach a node's subscribers. It goes by a
// message's timestamp:
//
//   - A message from after the node's start repairs a gap in a subscription, and is treated like a live one.
//   - A message from the node's [Absence] was missed. Subscribers return before store sync has fetched it, so their
//     query of the archive does not find it. It waits in a queue of its own, where it displaces no live message.
//   - An older message is history, and is left out. A new node fetches all that its peers have.
package backfill
