package edit

import "embed"

// Source holds the files of this package that affect the text of a rewritten file. Package instrument hashes them
// into the keys of the build cache, so that a change to them recompiles the traced packages.
//
//go:embed edit.go names.go
var Source embed.FS
