package releases

import (
	_ "embed"
	"strings"
)

//go:embed releases.txt
var list string

// All returns the commits of the releases, oldest first.
func All() []string { return strings.Fields(list) }
