package verdict

// TwinTime is the WallTime of a second, identical instance of a series that was interleaved
// with it in the same run. The difference between the two is the noise of an A/A comparison.
const TwinTime = "A/A time/msg"

// Timing is the setting that says how runs were timed. Whole runs have none. Times that were
// measured in different ways cannot be compared.
const Timing = "timing"

// Pairing is the key, in the environment, of an ID that two records share if their runs with
// the same number were interleaved with each other.
const Pairing = "pairing"
