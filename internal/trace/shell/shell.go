package shell

import "strings"

// These names are stored in traces.
const (
	BodyPrefix = "msgpath_body_" // begins the name of the original function
	Runner     = "msgpath_run"   // begins the name of the function that calls the shell's literal
)

// Fold returns a call stack, innermost call first, as it would be without shells. symbolOf returns a frame's
// function as the linker names it. The frame of a wrapped function keeps its BodyPrefix, which [Original] removes.
func Fold[Frame any](frames []Frame, symbolOf func(Frame) string) (folded []Frame) {
	for i := 0; i < len(frames); i++ {
		if len(folded) == 0 || !hasNamePrefix(symbolOf(frames[i]), Runner) {
			folded = append(folded, frames[i])
			continue
		}
		folded = folded[:len(folded)-1] // drop the frame of the shell's literal
		if i >= 2 && hasNamePrefix(symbolOf(frames[i-2]), BodyPrefix) {
			i++ // skip the shell's frame, because the wrapped function's frame has the more precise line
		}
	}
	return folded
}

// hasNamePrefix reports whether the part of symbol after its last dot begins with prefix. The earlier parts are
// ignored: for an inlined literal they name all calls around it, which may be those of another shell.
func hasNamePrefix(symbol, prefix string) bool {
	return strings.HasPrefix(symbol[strings.LastIndexByte(symbol, '.')+1:], prefix)
}

// Original returns the symbol that a function has in an ordinary build.
func Original(symbol string) string { return strings.ReplaceAll(symbol, BodyPrefix, "") }
