// Package buildcommit finds the git commit that a program was built from.
package buildcommit

import "runtime/debug"

// Read returns the commit of the program that info describes, and whether its checkout had uncommitted changes. The
// commit is "" if Go has not recorded one.
func Read(info *debug.BuildInfo) (commit string, isDirty bool) {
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
