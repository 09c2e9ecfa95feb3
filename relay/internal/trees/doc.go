// Package trees decides which of gossipsub's copies of a message need not be sent. Each node makes these decisions
// with a [Router], a state machine that its caller drives: it does no I/O, reads no clock and starts no goroutine.
//
// A publisher gives its messages on a topic a random [Label]. The first such message floods the mesh. A link is a
// node's connection to one neighbour. Each node keeps open the link on which that message arrived first, and the peer
// on it is the node's parent. The node closes the links that brought duplicates, for that label and in that direction.
// The open links form a tree of the fastest paths from the publisher. A route is a node's state for one label and
// topic.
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
//	Message.seqno  The label: 8 bytes, not all zero. It is not part of the gossip id. A node forwards it
//	               with the message, but never on a stream of another protocol.
//	               A seqno of another length breaks the signing policy, as in gossipsub.
//	IDONTWANT      "This message was a duplicate." The receiver closes the link for the message's label.
//	               Unlike in gossipsub, IDONTWANT is not sent in advance for large messages.
//	IHAVE          Also goes to peers in the mesh, for the messages that a closed link has not carried. The
//	               receiver waits before it sends an IWANT.
//	IWANT          Is answered as usual, and opens the link for the message's label.
//
// # Hostile peers
//
// Only a message that has passed validation creates or changes a route, and a peer's control message opens or closes
// only the link to that peer. Labels are not authenticated. A peer that delivers first can make a node close
// all its other links for any label, and then withhold messages, even those that it has announced. Every honest
// neighbour still announces them, and the node requests them there. So once an honest neighbour has forwarded a
// message, the node gets it within [MaxRepairDelay] plus three times the delay of their link. That neighbour must still
// have the message when it is asked, so the caller keeps messages for MaxRepairDelay longer than a copy may wait in a
// queue.
//
// A node cannot tell copies that are queued for a slow link from withheld ones, and requesting them would congest the
// link further. So it limits its requests while a message is partly read or late copies keep arriving. Under that
// limit, the first request to a neighbour has one id, later ones have more if the answers come fast, and a neighbour
// whose answer took over half a second is not asked for a minute. A peer that imitates a slow link can thereby delay
// the repair of many messages by a few round trips. If every honest neighbour has answered that slowly, the delay is
// longer, but no request is postponed for longer than the maxDelay given to [New].
//
// yamux delivers only whole frames, of up to 64 KiB. A link that takes half a second for one frame can therefore
// look idle between two messages. Smaller frames would cost more system calls on every link.
//
// A peer can also evict routes from the table by sending fresh labels. It needs 4,096 valid messages to evict all
// routes, after which one message of each publisher floods the mesh again.
//
// # Bounds
//
// A Router knows at most 65,536 messages, each for 10 s, and 4,096 routes, each until it was unused for 10 minutes.
// In these two tables a new entry replaces the oldest message or the least recently used route. A Router waits for at
// most 16,384 announced messages, and keeps up to 8 announcers of each. For each peer and route it stores whether
// either side has closed the link, and for each peer at most 4,096 ids to announce. For each message it remembers up to
// 16 duplicates that arrive during validation, and 4 peers that have the message and so need no announcement.
// Beyond these limits the node behaves as gossipsub does: it sends the copy, or asks at once.
package trees
