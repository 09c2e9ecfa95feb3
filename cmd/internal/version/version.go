package version

import "runtime/debug"

// Text returns the program's name with the module's version, its commit, the build tags and the
// release of Go.
func Text(program string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return program + ", unknown version"
	}
	text := program + " " + info.Main.Version
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			text += ", commit " + s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			text += " with uncommitted changes"
		case s.Key == "-tags":
			text += ", built with -tags " + s.Value
		}
	}
	return text + ", " + info.GoVersion
}
