package alias

import (
	"cmp"
	"fmt"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// useOf returns the use that an event reports, if it reports one that concerns the module's code.
func (b *build) useOf(e event, root string) (use verdict.AliasUse, ok bool) {
	frames := b.ownFrames(slices.Concat(e.made, e.ended, e.used))
	isCode := func(f frame) bool { return !isTestFile(f.file) }
	if len(e.used) == 0 || !slices.ContainsFunc(frames, isCode) {
		return use, false
	}
	if e.name == "shared" || b.isCallersOwnDoing(e) {
		boundary := b.ownFrames(e.shared)
		if len(boundary) == 0 || !token.IsExported(strings.TrimPrefix(path.Ext(functionName(boundary[0])), ".")) {
			return use, false
		}
		e.name, e.ended = "shared", e.shared
	}
	use = verdict.AliasUse{
		Kind: e.kind, After: e.name,
		Lent: b.placeOf(e.made, root), Released: b.placeOf(e.ended, root), Used: b.placeOf(e.used, root),
	}
	isChanged := func(f frame) bool { return b.change != nil && b.change.isChanged(f.file, b.textOf(f)) }
	if e.kind == evidence.Uncopied || e.kind == "reused" {
		use.Changed = use.Lent
	} else if i := slices.IndexFunc(frames, isChanged); i >= 0 {
		use.Changed = b.placeOf(frames[i:], root)
	}
	use.ID = "alias " + cmp.Or(use.Changed, use.Lent).Function
	return use, true
}

// isCallersOwnDoing reports whether a test has reused or released the memory that it passed to a
// function, and then looked at a result that shares it. Tests of a deliberate alias do that.
func (b *build) isCallersOwnDoing(e event) bool {
	boundary, release := b.ownFrames(e.shared), b.ownFrames(e.ended)
	switch {
	case len(boundary) < 2 || !isTestFile(boundary[1].file):
		return false
	case e.name == "changed":
		return true
	}
	return len(release) > 0 && isTestFile(release[0].file)
}

func (b *build) ownFrames(s stack) stack {
	return slices.DeleteFunc(slices.Clone(s), func(f frame) bool { return b.own[f.file] == nil })
}

func (b *build) textOf(f frame) string {
	if file := b.own[f.file]; file != nil && 1 <= f.line && f.line <= len(file.lines) {
		return strings.TrimSpace(file.lines[f.line-1])
	}
	return ""
}

// placeOf returns the innermost own line of a stack. In the goroutine of a library, it returns the
// innermost line outside of the runtime.
func (b *build) placeOf(s stack, root string) verdict.CodeLine {
	if own := b.ownFrames(s); len(own) > 0 {
		f := own[0]
		return verdict.CodeLine{At: fmt.Sprint(b.nameOf(f.file, root), ":", f.line), Function: functionName(f), Text: b.textOf(f)}
	}
	for _, f := range s {
		if !strings.HasPrefix(f.function, "runtime") {
			file := path.Join(path.Base(path.Dir(f.file)), path.Base(f.file))
			return verdict.CodeLine{At: fmt.Sprint(file, ":", f.line), Function: functionName(f)}
		}
	}
	return verdict.CodeLine{}
}

// nameOf names an own file relative to root, or else by its import path.
func (b *build) nameOf(file, root string) string {
	if name, err := filepath.Rel(root, file); err == nil && filepath.IsLocal(name) {
		return name
	}
	return path.Join(b.own[file].pkg, filepath.Base(file))
}

var (
	instanceOrLiteral = regexp.MustCompile(`\[.*\]|(\.func|\.deferwrap|\.gowrap|-range)\d+.*`)
	majorVersion      = regexp.MustCompile(`(?:/|%2e)v\d+((?:_test)?\.[^/]*)$`) // the linker escapes the dot of yaml.v3
)

// functionName returns a name such as relay.(*Topic).validate. A function literal has that of the
// function around it, because its number changes with unrelated edits.
func functionName(f frame) string {
	name := instanceOrLiteral.ReplaceAllString(f.function, "")
	return path.Base(majorVersion.ReplaceAllString(name, "$1"))
}
