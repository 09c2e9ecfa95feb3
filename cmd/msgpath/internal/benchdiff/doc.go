// Package benchdiff benchmarks two builds of msgpath against each other, for msgpath
// bench-diff.
//
// The two builds, before and after a change, are the sides of the comparison, and have the indexes 0 and 1. A
// series is one benchmark scenario (such as micro) on one implementation of the message path (such as zerocopy).
//
// [Run] first counts the operations of both builds, such as decodes and copies. The counts are exact, and take only
// seconds. Run then times each series in rounds. A round starts one worker process (msgpath bench --worker) of each
// build, lets the two run in alternating time slices on one CPU, and yields the ratio of their times. Package rounds
// chooses the number of rounds from a pilot: a few preliminary rounds that measure the noise.
//
// A route cannot pause between slices, so in a round of the scenario [Routes] both builds run at the same time.
//
// The program in ./power measures how often the comparison detects a slowdown, and how often it reports a false one.
package benchdiff
