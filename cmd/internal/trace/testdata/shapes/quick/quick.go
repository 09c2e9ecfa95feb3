// Package quick is a hash without a shape, which neither copies nor allocates.
package quick

func Sum64(b []byte) uint64 { return uint64(b[0]) }
