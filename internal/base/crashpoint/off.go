//go:build !crashpoints

package crashpoint

// Enabled reports whether this build can kill the process at crash points.
const Enabled = false

// Pass does nothing in this build.
func Pass(string) {}
