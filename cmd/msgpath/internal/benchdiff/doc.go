// Package benchdiff benchmarks two builds of msgpath against each other, for msgpath
// bench-diff.
//
// The two builds, before and after a change, are the sides of the comparison, and have the indexes 0 and 1. A
// series is one scenario on one path.
//
// [Run] first takes the exact counts of both builds, which needs only seconds. It then times each series in
// rounds. A round starts one worker process of each build, lets the two run in alternating time slices on one CPU,
// and gives one ratio. Package rounds chooses the number of rounds. If either build has no worker mode, a round is
// one whole run of each build.
//
// The program in ./power measures how often the comparison is right.
package benchdiff
