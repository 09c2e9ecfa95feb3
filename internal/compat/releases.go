package compat

import (
	_ "embed"
	"strings"
)

//go:embed releases.txt
var releases string

// Releases returns the commits of the releases, oldest first.
func Releases() []string { return strings.Fields(releases) }
