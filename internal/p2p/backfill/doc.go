// Package backfill decides which fetched messages a node passes on to its subscribers. A fetched message is one that
// store sync has copied from a peer's archive. The decision depends on the message's timestamp:
//
//   - A message from after the node's start fills a gap in a subscription, and is treated like a live one.
//   - A message from the [Absence], the period just before a restart, is "missed" and is passed on too. Subscribers
//     reconnect and query the archive before store sync has fetched such a message, so their query does not find it.
//     Missed messages wait in a separate queue, so that they displace no live message.
//   - An older message is "history". It is not passed on, because a new node fetches everything that its peers have.
package backfill
