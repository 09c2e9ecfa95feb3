package change

import (
	"fmt"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
)

// String returns the function's name and position, such as "Handle (codec/frame.go:12)".
func (f *Function) String() string {
	return fmt.Sprintf("%s (%s:%d)", f.Name, f.trimModulePath(f.tracePath(f.File.Name)), f.File.Line(f.Node.Pos()))
}

// tracePath returns the import path of f's package followed by the base name of file, such as
// example.org/shop/codec/frame.go. A trace names a file in this way if the file is outside the main module.
func (f *Function) tracePath(file string) string {
	return f.Package.ImportPath + "/" + filepath.Base(file)
}

// trimModulePath removes the path of f's module from a result of tracePath, leaving a name such as codec/frame.go.
// A trace names a file in this way if the file is in the main module.
func (f *Function) trimModulePath(path string) string {
	if f.Package.Module == nil {
		return path
	}
	return strings.TrimPrefix(path, f.Package.Module.Path+"/")
}

// A Position identifies a source line as a trace does, for example by the path codec/frame.go and the number 12.
type Position struct {
	Path   string
	Number int
}

// PositionOf parses a position such as codec/frame.go:12.
func PositionOf(at string) Position {
	colon := strings.LastIndex(at, ":")
	number, _ := strconv.Atoi(at[colon+1:]) // an error yields 0, which matches no line of a function
	return Position{Path: at[:max(colon, 0)], Number: number}
}

// A FunctionLine is a line of a function.
type FunctionLine struct {
	Line
	Function *Function
	Text     string
}

// LinesOf returns the lines of functions, indexed by position. Each line is listed with and without its module's path,
// because a trace may use either form. The positions honor //line directives, as those of a trace do.
func LinesOf(functions []*Function) map[Position]FunctionLine {
	lines := make(map[Position]FunctionLine)
	for _, f := range functions {
		lineStart := f.Node.Pos()
		for text := range strings.Lines(f.text()) {
			at := f.File.Position(lineStart)
			line := FunctionLine{Line: Line{File: at.Filename, Number: at.Line}, Function: f, Text: strings.TrimSpace(text)}
			path := f.tracePath(at.Filename)
			lines[Position{path, at.Line}] = line
			lines[Position{f.trimModulePath(path), at.Line}] = line
			lineStart += token.Pos(len(text))
		}
	}
	return lines
}
