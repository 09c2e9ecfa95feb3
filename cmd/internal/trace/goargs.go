package trace

import (
	"cmp"
	"fmt"
	"go/version"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gorelease"
	"github.com/msgpath/msgpath/internal/trace/instrument"
)

// goCommand is the arguments of go.
type goCommand struct {
	chdir []string // -C DIR, which must come first, before or after the name
	name  string
	rest  []string
}

func parseGo(args []string) (g goCommand) {
	takeChdir := func() {
		n := 0
		if len(args) > 0 && g.chdir == nil && findFlag(args[:1], "C") != "" {
			if n = min(2, len(args)); strings.Contains(args[0], "=") {
				n = 1
			}
			g.chdir = args[:n]
		}
		args = args[n:]
	}
	if takeChdir(); len(args) > 0 {
		g.name, args = args[0], args[1:]
	}
	takeChdir()
	g.rest = args
	return g
}

func (g goCommand) builds() bool {
	return slices.Contains([]string{"build", "install", "run", "test"}, g.name)
}

// truncatingFlags name a file that the go command creates even with -n.
var truncatingFlags = []string{"coverprofile", "test.coverprofile", "debug-actiongraph", "debug-runtime-trace", "debug-trace"}

// hasHarmlessDryRun reports whether the command can run with -n beside itself, given the value of GOFLAGS.
func (g goCommand) hasHarmlessDryRun(flags string) bool {
	var args []string
	for word := range strings.FieldsSeq(flags) {
		args = append(args, strings.TrimLeft(word, `'"`))
	}
	args = append(args, g.rest...)
	return !slices.ContainsFunc(truncatingFlags, func(name string) bool { return findFlag(args, name) != "" })
}

// findFlag returns the last argument that sets a flag of go, or "".
func findFlag(args []string, name string) (found string) {
	for _, arg := range args {
		if arg == "--args" || arg == "-args" {
			break
		}
		if flag, _, _ := strings.Cut(arg, "="); flag == "-"+name || flag == "--"+name {
			found = arg
		}
	}
	return found
}

// RunsPrograms reports whether a go command runs what it builds.
func RunsPrograms(args []string) bool {
	g := parseGo(args)
	return g.name == "run" || g.name == "test" && findFlag(g.rest, "c") == ""
}

// PrintsJSON reports whether the standard output of a go command is JSON, given the value of GOFLAGS.
func PrintsJSON(args []string, flags string) bool {
	g := parseGo(args)
	arg := findFlag(append(strings.Fields(flags), g.rest...), "json")
	return g.name == "test" && arg != "" && !strings.HasSuffix(arg, "=false")
}

// BuildDir returns the directory in which a go command builds a program, and false if it builds none.
func BuildDir(args []string) (dir string, builds bool) {
	g := parseGo(args)
	switch len(g.chdir) {
	case 1:
		_, dir, _ = strings.Cut(g.chdir[0], "=")
	case 2:
		dir = g.chdir[1]
	}
	return cmp.Or(dir, "."), g.builds()
}

// isTooOld reports whether GOVERSION names a release that cannot be traced.
func isTooOld(goVersion string) bool {
	release := gorelease.Major(goVersion)
	return release != "" && version.Compare(release, instrument.Oldest) < 0
}

// quote makes a text one word of -toolexec or GOFLAGS. The go command knows no escapes there, and
// quotes only around a whole word.
func quote(text string) (string, error) {
	if !strings.ContainsAny(text, " \t\r\n") {
		return text, nil
	}
	for _, mark := range []string{`'`, `"`} {
		if !strings.Contains(text, mark) {
			return mark + text + mark, nil
		}
	}
	return "", fmt.Errorf("%s: the go command cannot take both spaces and these quotes: install msgpath in a directory without them", text)
}
