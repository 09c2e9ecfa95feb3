// Package buildcommit finds the git commit that a program was built from.
package buildcommit

import (
	"runtime/debug"
	"strings"
)

// linked is set by the Makefile in a linked worktree or a submodule, where Go 1.26 cannot record the commit. It ends
// with "+dirty" if the checkout had uncommitted changes.
var linked string

// Read returns the commit of the running program, and whether its checkout had uncommitted changes. info must describe
// that program. The commit is "" if neither Go nor the Makefile has recorded one.
func Read(info *debug.BuildInfo) (commit string, isDirty bool) {
	commit, isDirty = strings.CutSuffix(linked, "+dirty")
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			commit = s.Value
		case "vcs.modified":
			isDirty = s.Value == "true"
		}
	}
	return commit, isDirty
}
