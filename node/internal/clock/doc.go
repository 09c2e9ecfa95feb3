// Package clock finds out whether a node's archive refuses all messages because the node's own clock is wrong.
// The archive refuses a message whose timestamp differs from the clock by more than a duration called the window.
//
// The messages alone cannot show whose clock is wrong: they have no author, and the messages of one publisher with a
// wrong clock come in through every connected peer. So when messages are refused, a [Watch] only suspects the node's
// clock, and decides by asking peers for their time over [Protocol]. It keeps no state about a peer.
//
// When all messages from peers have been outside the window for 10 s, the node asks up to 16 peers.
// Its clock counts as wrong while at least two of them, and more than half of those that answer, report times
// outside the window in the same direction. The clock stops counting as wrong when a message arrives inside the
// window, when the peers agree with the clock, or after a minute without messages.
//
// So one publisher with a wrong clock cannot make the node's clock count as wrong, however many peers forward its
// messages. But if most peers share one wrong clock and no timely message arrives, the node blames its own clock.
//
// The Watch also detects that the timestamps are right but the messages arrive too late: see [Watch.Late].
package clock
