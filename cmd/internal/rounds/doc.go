// Package rounds chooses how many pairs of runs a comparison of times takes, for msgpath bench-diff
// and msgpath check --times.
//
// A pilot estimates the variance of each series, and [Choose] plans the number of rounds that detects a
// slowdown of 5 % with that variance. The pilot's own pairs are discarded, and only the clock ends a plan early.
// The number of rounds is therefore independent of the differences that the t-test sees, and the test keeps its
// false-positive rate. It would lose that rate if rounds were added until a difference showed.
package rounds
