package relay

// Reach is the former name of Path.
//
// Deprecated: Use [Path].
type Reach = Path

// Former names of the paths.
//
// Deprecated: Use [PathBaseline], [PathEnvelope] and [PathZerocopy].
const (
	ReachStage    = PathBaseline
	ReachDispatch = PathEnvelope
	ReachNode     = PathZerocopy
)
