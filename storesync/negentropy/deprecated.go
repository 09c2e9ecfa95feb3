package negentropy

// Defaults of the fields of [Limits].
//
// Deprecated: Leave a field zero to get its default.
const (
	DefaultPeerFrameBytes = 16 << 20
	DefaultPeerRanges     = 1 << 18
	DefaultPeerIDs        = 1 << 18
	DefaultNeed           = 1 << 20
	DefaultRounds         = 1 << 16
)
