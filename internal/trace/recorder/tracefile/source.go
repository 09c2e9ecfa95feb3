package tracefile

import "embed"

// Source has the files that are compiled into package os of a traced program.
//
//go:embed open.go marks.go map_unix.go map_windows.go
var Source embed.FS
