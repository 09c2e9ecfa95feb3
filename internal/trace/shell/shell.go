package shell

import "strings"

// Prefixes of the names of generated functions. A shell is a wrapper that passes a function literal to a runner, and
// the literal calls the original function. These names are stored in traces.
const (
	BodyPrefix = "msgpath_body_" // for the original function
	Runner     = "msgpath_run"   // for the runner
)

// Fold returns a call stack, innermost call first, as it would be without shells. symbolOf returns a frame's
// function as the linker names it. The frame of a wrapped function keeps its BodyPrefix, which [Original] removes.
func Fold[Frame any](frames []Frame, symbolOf func(Frame) string) (folded []Frame) {
	// From the inside out, a shell has the frames: original function (or recorder), literal, runner, shell.
	for i := 0; i < len(frames); i++ {
		if len(folded) == 0 || !hasNamePrefix(symbolOf(frames[i]), Runner) {
			folded = append(folded, frames[i])
			continue
		}
		folded = folded[:len(folded)-1] // frames[i] is a runner; drop it and the literal before it
		if i >= 2 && hasNamePrefix(symbolOf(frames[i-2]), BodyPrefix) {
			i++ // skip the shell's frame, because the wrapped function's frame has the more precise line
		}
	}
	return folded
}

// hasNamePrefix reports whether the part of symbol after its last dot begins with prefix. The earlier parts are
// ignored, because the symbol of an inlined literal lists all enclosing calls, which may include another shell's.
func hasNamePrefix(symbol, prefix string) bool {
	return strings.HasPrefix(symbol[strings.LastIndexByte(symbol, '.')+1:], prefix)
}

// Original returns the symbol that a function has in an ordinary build.
func Original(symbol string) string { return strings.ReplaceAll(symbol, BodyPrefix, "") }
