package alias

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
)

// sources are the user's own files in a test binary: those of the main module, the workspace and changed packages.
type sources struct {
	root  string              // files below it are named relative to it
	files map[string]*ownFile // by absolute name
}

type ownFile struct {
	pkg   string
	lines []string
}

func (s sources) ownFrames(all stack) stack {
	return slices.DeleteFunc(slices.Clone(all), func(f frame) bool { return s.files[f.file] == nil })
}

func (s sources) textOf(f frame) string {
	if file := s.files[f.file]; file != nil && 1 <= f.line && f.line <= len(file.lines) {
		return strings.TrimSpace(file.lines[f.line-1])
	}
	return ""
}

// placeOf returns the innermost line of a stack that is in the user's own files. If there is none, as in the
// goroutine of a library, it returns the innermost line outside of the runtime.
func (s sources) placeOf(all stack) verdict.CodeLine {
	if own := s.ownFrames(all); len(own) > 0 {
		f := own[0]
		name := displayName(f.file, s.files[f.file].pkg, s.root)
		return verdict.CodeLine{At: fmt.Sprint(name, ":", f.line), Function: functionName(f), Text: s.textOf(f)}
	}
	for _, f := range all {
		if !strings.HasPrefix(f.function, "runtime") {
			file := path.Join(path.Base(path.Dir(f.file)), path.Base(f.file))
			return verdict.CodeLine{At: fmt.Sprint(file, ":", f.line), Function: functionName(f)}
		}
	}
	return verdict.CodeLine{}
}

// displayName returns the path of file relative to root. For a file outside of root, it returns the import path pkg
// with the file's base name.
func displayName(file, pkg, root string) string {
	if name, isInside := gotree.Relative(root, file); isInside {
		return filepath.ToSlash(name)
	}
	return path.Join(pkg, filepath.Base(file))
}

var (
	instanceOrLiteral = regexp.MustCompile(`\[.*\]|(\.func|\.deferwrap|\.gowrap|-range)\d+.*`)
	majorVersion      = regexp.MustCompile(`(?:/|%2e)v\d+((?:_test)?\.[^/]*)$`) // the linker escapes the dot of yaml.v3
)

// functionName returns a name such as relay.(*Topic).validate. A function literal gets the name of the
// function around it, because the literal's number changes with unrelated edits.
func functionName(f frame) string {
	name := instanceOrLiteral.ReplaceAllString(f.function, "")
	return path.Base(majorVersion.ReplaceAllString(name, "$1"))
}
