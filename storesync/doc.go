// Package storesync indexes a store's message keys. Package [negentropy] compares two indexes,
// and package storesync/p2p fetches the missing messages; both have examples.
//
// A [Set] has the keys of one store's messages, ordered by timestamp and hash, and their pubsub
// topics. Its Add method is a stage of the message path. Inserting a key twice, or deleting it
// twice, is no error, so both sides of a store may report a message.
//
// A [Snapshot] has the keys of a range of time at one moment, on all topics or on some, as the
// items of a [negentropy.Set]. It does not change while the set does.
//
// The package fetches and keeps no messages, and knows no archive and no network. A set has no
// bound: whoever deletes from the store must delete from the set. Nothing here runs or needs
// closing.
//
// # Costs
//
// A set has a B+tree for each topic, with the number of keys and the sum of their hashes in each
// node. To insert, delete or find a key, to take a snapshot, and to ask it for an item or the
// fingerprint of a range, takes time in O(log n) for one topic. A snapshot of several topics searches
// their trees together, which takes longer by about their number. A key takes 42 bytes if keys come in
// ascending order, as messages do, about 61 in random order, and at most about 120 after deletions; a
// topic takes at least 5 KB. Each node of 5 KB that changes after a snapshot is copied once.
package storesync
