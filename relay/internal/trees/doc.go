// Package trees decides which of gossipsub's copies of a message need not be sent. A [Router] is one node's
// part in that. It is a state machine that its caller drives: it does no I/O, reads no clock and starts no goroutine.
//
// A publisher gives its messages on a topic a random [Label]. The first of them floods the mesh. Each node keeps
// the link on which that message came first, and the peer on it is the node's parent. The node closes the links that
// brought duplicates, for that label and in that direction. What stays open is a tree of the fastest paths from the
// publisher. A node's state for one label and topic is a route.
//
// A closed link stays connected, but only announces the ids of messages, in batches. A node that learns of a message
// and does not get it asks the announcer, which opens the link and makes the announcer the parent. This is a repair.
// A publisher sends its own messages on every link, and so does a node that got a message without a label.
//
// # Wire format
//
// Two peers route by trees while their streams in both directions have the protocol id /msgpath/trees/1.0.0.
// Such a stream has the RPCs of gossipsub v1.2, with unsigned messages, and these differences:
//
//	Message.seqno  The label: 8 bytes, not all zero. It is no part of the gossip id. A node forwards it
//	               with the message, but never on a stream of another protocol.
//	               A seqno of another length breaks the signing policy, as in gossipsub.
//	IDONTWANT      "This message was a duplicate." The receiver closes the link for the message's label. It
//	               is not sent in advance for large messages.
//	IHAVE          Also goes to peers in the mesh, for the messages that a closed link has not carried. The
//	               receiver waits before it asks.
//	IWANT          Is answered as usual, and opens the link for the message's label.
//
// # Hostile peers
//
// Only a message that has passed validation creates or changes a route, and control from a peer opens or closes
// only the link to that peer. Labels are not authenticated. A peer that delivers first can make a node close
// all its other links for any label, and then withhold messages, even those that it has announced. Every honest
// neighbour still announces them, and is asked. So a message reaches a node at most [MaxRepair] plus three times
// the delay of the link after an honest neighbour has forwarded it. That neighbour must still
// have the message when it is asked: the caller keeps it for MaxRepair longer than a copy would wait in a queue.
//
// Copies that are queued for a slow link look like withheld ones, and their repair would congest it further. So while
// a message is partly read or late copies keep arriving, requests start with one id and grow with the speed of the
// answers, and a neighbour whose answer took over half a second is not asked for a minute. A peer that imitates a
// slow link can thereby delay the repair of a backlog by a few round trips. Where every honest neighbour has answered
// that slowly the delay is longer, but no request is postponed for longer than the maxDelay given to [New].
//
// yamux passes on only whole frames of up to 64 KiB. A link that takes half a second for one frame can therefore
// look silent between two messages. Smaller frames would cost more system calls on every link.
//
// A peer can also push routes out of the table with fresh labels. It takes 4,096 valid messages to make one
// message of each publisher flood the mesh again.
//
// # Bounds
//
// A Router knows at most 65,536 messages, each for 10 s, and 4,096 routes, each until it was unused for 10 minutes.
// In these two tables a new entry replaces the oldest message or the least recently used route. A Router waits for at
// most 16,384 messages, with 8 announcers of each. For each peer and route it stores whether either side has closed
// the link, and for each peer at most 4,096 ids to announce. For each message it remembers 16 duplicates during
// validation, and 4 peers that need no announcement.
// Beyond these limits the node behaves as gossipsub does: it sends the copy, or asks at once.
package trees
