package node

// DefaultSecurity returns the security protocols of a node whose options name none.
//
// Deprecated: Leave Options.Security empty.
func DefaultSecurity() []string { return []string{SecurityTLS, SecurityNoise} }
