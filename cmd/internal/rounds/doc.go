// Package rounds chooses how many pairs of runs a comparison of times takes, for msgpath bench-diff
// and msgpath check --times.
//
// A series is one benchmark that is compared. A pair runs a series once before and once after the change, and a round
// has one pair of each series that still needs one.
//
// A few pilot rounds estimate the variance of each series, and [Choose] plans the number of rounds that detects a
// slowdown of 5 % with that variance. The pilot's own pairs are discarded, and only the deadline ends a plan early.
// The number of rounds is therefore independent of the differences that the t-test sees, and the test keeps its
// false-positive rate. It would lose that rate if rounds were added until a difference showed.
package rounds
