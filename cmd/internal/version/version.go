package version

import (
	"runtime/debug"

	"github.com/msgpath/msgpath/internal/process/buildcommit"
)

// Text returns the program's name with the module's version, its commit, the build tags and the
// release of Go.
func Text(program string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return program + ", unknown version"
	}
	text := program + " " + info.Main.Version
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			text += ", built with -tags " + s.Value
		}
	}
	commit, isDirty := buildcommit.Read(info)
	if commit != "" {
		text += ", commit " + commit
	}
	if isDirty {
		text += " with uncommitted changes"
	}
	return text + ", " + info.GoVersion
}
