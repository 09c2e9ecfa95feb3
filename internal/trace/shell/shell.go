package shell

import "strings"

// These names are stored in traces.
const (
	BodyPrefix = "msgpath_body_" // begins the name of the original function
	Runner     = "msgpath_run"   // begins that of the function that calls the literal
)

// Fold returns a call stack, innermost call first, as it would be without shells. symbolOf returns a
// frame's function as the linker names it. The frames of bodies keep their names; see [Original].
func Fold[Frame any](frames []Frame, symbolOf func(Frame) string) (folded []Frame) {
	for i := 0; i < len(frames); i++ {
		if len(folded) == 0 || !isNamed(symbolOf(frames[i]), Runner) {
			folded = append(folded, frames[i])
			continue
		}
		folded = folded[:len(folded)-1] // the literal
		if i >= 2 && isNamed(symbolOf(frames[i-2]), BodyPrefix) {
			i++ // the body stands for the shell, and has the better line
		}
	}
	return folded
}

// isNamed reports whether a function's own name begins with a prefix. The symbol of an inlined literal also
// has the names of all calls around it, which may be those of another shell.
func isNamed(symbol, prefix string) bool {
	return strings.HasPrefix(symbol[strings.LastIndexByte(symbol, '.')+1:], prefix)
}

// Original returns the symbol that a function has in an ordinary build.
func Original(symbol string) string { return strings.ReplaceAll(symbol, BodyPrefix, "") }
