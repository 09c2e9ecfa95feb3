package trace

import (
	"cmp"
	"fmt"
	"go/version"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gorelease"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
)

// A goCommand holds the parsed arguments of the go command.
type goCommand struct {
	chdir []string // the flag -C DIR, if any; it must be the first flag, before or after the subcommand
	name  string   // the subcommand, such as build
	rest  []string
}

func parseGo(args []string) (g goCommand) {
	takeChdir := func() {
		n := 0
		if len(args) > 0 && g.chdir == nil && findFlag(args[:1], "C") != "" {
			n = min(2, len(args))
			if strings.Contains(args[0], "=") {
				n = 1
			}
			g.chdir = args[:n]
		}
		args = args[n:]
	}
	takeChdir()
	if len(args) > 0 {
		g.name, args = args[0], args[1:]
	}
	takeChdir()
	g.rest = args
	return g
}

func (g goCommand) builds() bool {
	return slices.Contains([]string{"build", "install", "run", "test"}, g.name)
}

// truncatingFlags are the flags whose value is a file that the go command creates or truncates even with -n.
var truncatingFlags = []string{"coverprofile", "test.coverprofile", "debug-actiongraph", "debug-runtime-trace", "debug-trace"}

// canDryRunSafely reports whether a second copy of g with -n can run beside g without truncating a file that g writes.
func (g goCommand) canDryRunSafely(goflags string) bool {
	var args []string
	for word := range strings.FieldsSeq(goflags) {
		args = append(args, strings.TrimLeft(word, `'"`))
	}
	args = append(args, g.rest...)
	return !slices.ContainsFunc(truncatingFlags, func(name string) bool { return findFlag(args, name) != "" })
}

// findFlag returns the last argument before -args that sets the flag name, or "".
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
func PrintsJSON(args []string, goflags string) bool {
	g := parseGo(args)
	arg := findFlag(append(strings.Fields(goflags), g.rest...), "json")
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

// quoteWord quotes text so that it is one word in -toolexec or GOFLAGS. The go command supports no escapes there, and
// accepts quotes only around a whole word.
func quoteWord(text string) (string, error) {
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
