// Package storesync indexes a store's message keys. Package [negentropy] compares two indexes,
// and package storesync/p2p fetches the missing messages; both have examples.
//
// A [Set] has the keys of one store's messages, ordered by timestamp and hash, and their pubsub
// topics. A node uses [Set.Add] as a relay.Stage: a callback that gets a message once the message is stored.
// Inserting or deleting a key twice is no error, so two callers may both report the same message.
//
// A [Snapshot] is a view of a set at one moment, limited to a time range and optionally to some topics.
// It implements [negentropy.Set]. Later changes to the set do not affect the snapshot.
//
// The package neither fetches nor keeps messages, and uses no archive and no network. A set has no
// size limit: whoever deletes from the store must delete from the set. The package starts no
// goroutine, and nothing in it needs closing.
//
// # Costs
//
// A set has a B+tree for each topic. Each tree node stores the number of keys in its subtree and the sum of their
// hashes. For one topic, it takes O(log n) time to insert, delete or find a key, to take a snapshot, and
// to ask a snapshot for an item or the fingerprint of a range. A snapshot of several topics searches their
// trees together, which multiplies the time by about the number of topics.
//
// A key takes 42 bytes if keys are inserted in ascending order, as is usual for messages, about 61 in random
// order, and at most about 120 after deletions. A topic takes at least 5 KB. After a snapshot, the first
// change to each tree node copies that node, which is 5 KB.
package storesync
