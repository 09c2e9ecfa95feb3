package sqlite

// Sizes of the storage layout.
//
// Deprecated: These are implementation details, and no caller needs them.
const (
	EpochRows    = partitionRows   // rows in a partition of the hash index
	SegmentBytes = segmentBytes    // size at which a segment is full
	SyncBytes    = checkpointBytes // bytes inserted between two checkpoints

	MemoryPageBytes = 16384 // upper bound on the page size of a database in memory
)
