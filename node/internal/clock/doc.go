// Package clock finds out whether a node's archive refuses all messages because the node's own clock is wrong.
// The archive refuses a message whose timestamp differs from the clock by more than a duration called the window.
//
// The messages alone cannot show whose clock is wrong: they have no author, and the messages of one publisher with a
// wrong clock come in through every neighbour. So refusals only raise a suspicion, and the neighbours settle it by
// reporting their own time over [Protocol]. A [Watch] keeps no state about a peer.
//
// When all messages from peers have been outside the window for 10 s, the node asks up to 16 neighbours.
// Its clock counts as wrong while at least two of them, and more than half of those that answer, report times
// outside the window in the same direction. The clock stops counting as wrong when a message arrives inside the
// window, when the neighbours agree with the clock, or after a minute without messages.
//
// One peer with a wrong clock cannot outvote the node, however many neighbours forward its messages. But if most
// neighbours share one wrong clock and nothing else arrives, the node concludes that its own clock is wrong.
//
// The Watch also detects that the timestamps are right but the messages arrive too late: see [Watch.Late].
package clock
