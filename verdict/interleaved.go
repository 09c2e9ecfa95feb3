package verdict

// TwinTime is the WallTime of a second, identical instance of a series that was interleaved
// with it in the same run. The difference between the two is the noise of an A/A comparison.
const TwinTime = "A/A time/msg"

// Timing is the key in Record.Settings that says how runs were timed. It is absent for uninterrupted runs.
// Times that were measured in different ways cannot be compared.
const Timing = "timing"

// Pairing is the key in Record.Environment whose value is a session ID. If two records have the same ID, their runs
// with equal numbers were interleaved, and can be compared as pairs.
const Pairing = "pairing"
