// Package clock finds out whether a node's clock is why its archive refuses all messages.
//
// The messages alone cannot tell: they have no author, and those of one publisher with a wrong
// clock come in through every neighbour. So refusals only raise the suspicion, and the neighbours
// decide it by telling their own time over [Protocol]. A [Watch] keeps nothing about a peer.
//
// When all messages of peers have been outside the window for 10 s, the node asks up to 16 neighbours.
// Its clock counts as wrong while at least two of them, and more than half of those that answer, are
// outside the window on one side. That ends when a message arrives inside the window, when the neighbours
// agree with the clock, or after a minute without messages.
//
// One peer with a wrong clock cannot outvote the node, however many neighbours forward its messages.
// But if most neighbours share one wrong clock and nothing else arrives, the node blames its own.
//
// The Watch also tells when the timestamps are right and the messages arrive too late: see [Watch.Late].
package clock
