// Package rounds chooses how often msgpath bench-diff and msgpath check --times run each benchmark when they compare
// its time before and after a change.
//
// A series is one benchmark that is compared. A pair runs a series once before and once after the change, and a round
// has one pair of each series that still needs one.
//
// A few pilot rounds estimate the variance of each series, and [Choose] plans the number of rounds that detects a
// slowdown of 5 % with that variance. The pilot's own pairs are discarded, and only the deadline ends a plan early.
// The number of rounds is therefore independent of the differences that the t-test sees, and the test keeps its
// false-positive rate. That rate would rise if rounds were added until a difference showed.
package rounds
