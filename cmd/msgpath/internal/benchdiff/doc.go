// Package benchdiff benchmarks two builds of msgpath against each other, for msgpath
// bench-diff.
//
// [Run] first takes the exact counts of both, which needs seconds. It then times each scenario
// and path in rounds. A round is a fresh pair of worker processes whose slices alternate on one
// CPU, and gives one ratio. Package rounds chooses their number. If either
// build has no worker mode, a round is one whole run of each.
//
// The program in ./power measures how often the comparison is right.
package benchdiff
