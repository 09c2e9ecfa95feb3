package recorder

import "embed"

// Source has the files that are compiled into the runtime of a traced program.
//
//go:embed events.go file.go format.go hashes.go nesting.go passes.go pieces.go repeats.go stacks.go texts.go windows.go
var Source embed.FS
