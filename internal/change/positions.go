package change

import (
	"fmt"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
)

// String returns the function with its place, such as "Handle (codec/frame.go:12)".
func (f *Function) String() string {
	return fmt.Sprintf("%s (%s:%d)", f.Name, f.inModule(f.path(f.File.Name)), f.File.Line(f.Node.Pos()))
}

// path returns a file of the function's package as a trace names it outside of its main module: example.org/shop/codec/frame.go.
func (f *Function) path(file string) string { return f.Package.ImportPath + "/" + filepath.Base(file) }

// inModule returns a path as a trace names it in its main module: codec/frame.go.
func (f *Function) inModule(path string) string {
	if f.Package.Module == nil {
		return path
	}
	return strings.TrimPrefix(path, f.Package.Module.Path+"/")
}

// A Position is a line as traces name it, such as codec/frame.go and 12.
type Position struct {
	Path   string
	Number int
}

// PositionOf parses a position such as codec/frame.go:12.
func PositionOf(at string) Position {
	colon := strings.LastIndex(at, ":")
	number, _ := strconv.Atoi(at[colon+1:]) // no function has a line 0
	return Position{Path: at[:max(colon, 0)], Number: number}
}

// A FunctionLine is a line of a function.
type FunctionLine struct {
	Line
	Function *Function
	Text     string
}

// LinesOf returns the lines of functions, by each position under which a trace may name them. A trace
// follows //line directives.
func LinesOf(functions []*Function) map[Position]FunctionLine {
	lines := make(map[Position]FunctionLine)
	for _, f := range functions {
		next := f.Node.Pos()
		for text := range strings.Lines(f.text()) {
			at := f.File.Position(next)
			line := FunctionLine{Line: Line{File: at.Filename, Number: at.Line}, Function: f, Text: strings.TrimSpace(text)}
			path := f.path(at.Filename)
			lines[Position{path, at.Line}] = line
			lines[Position{f.inModule(path), at.Line}] = line
			next += token.Pos(len(text))
		}
	}
	return lines
}
