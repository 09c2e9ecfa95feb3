package verdict

// TwinTime is a metric for A/A comparisons. If a run was interleaved with a second, identical run (its twin), TwinTime
// is the twin's WallTime. Both ran the same code, so the difference between the two times is noise.
const TwinTime = "A/A time/msg"

// Timing is the key in Record.Settings that says how runs were timed, such as "consecutive slices". It is absent if
// each run was timed in one piece. Times that were measured in different ways cannot be compared.
const Timing = "timing"

// Pairing is the key in Record.Environment whose value identifies a benchmark session. If two records have the same
// value, run N of one was interleaved with run N of the other, so the runs can be compared in pairs.
const Pairing = "pairing"
