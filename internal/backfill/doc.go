// Package backfill decides which of the messages that store sync fetches reach a node's subscribers. The decision
// depends on a message's timestamp:
//
//   - A message from after the node's start repairs a gap in a subscription, and is treated like a live one.
//   - A message from the node's [Absence] is "missed". Subscribers reconnect before store sync has fetched it, so
//     their query of the archive does not find it. Missed messages wait in a separate queue, so that they displace
//     no live message.
//   - An older message is "history", and is left out, because a new node fetches everything that its peers have.
package backfill
