package edit

import "embed"

// Source is the code of this package that affects the text of a rewritten file. It is part of the digest by which
// the build cache tells traced packages apart.
//
//go:embed edit.go names.go
var Source embed.FS
