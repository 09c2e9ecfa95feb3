package verdict

// TwinTime is the WallTime of a second, identical instance of a series that was interleaved
// with it in the same run. The difference between the two is the noise of an A/A comparison.
const TwinTime = "A/A time/msg"
