package edit

import (
	"bytes"
	"cmp"
	"errors"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"slices"
)

// A File is a parsed Go file and the texts that are to be inserted into it.
type File struct {
	Name   string
	Text   []byte    // Parse removes a byte order mark, which Go allows only at the very start
	Syntax *ast.File // with comments, and without resolved objects

	positions  *token.File
	insertions []insertion
}

type insertion struct {
	offset int
	text   string
}

// Parse parses the text of a file, and returns the first syntax error if there is one.
func Parse(name string, text []byte) (*File, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	set := token.NewFileSet()
	syntax, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution|parser.ParseComments)
	if list, ok := errors.AsType[scanner.ErrorList](err); ok {
		return nil, list[0]
	} else if err != nil {
		return nil, err
	}
	return New(set, syntax, text), nil
}

// New returns the File for syntax, which has been parsed from text with the positions in set.
func New(set *token.FileSet, syntax *ast.File, text []byte) *File {
	positions := set.File(syntax.FileStart)
	return &File{Name: positions.Name(), Text: text, Syntax: syntax, positions: positions}
}

// Offset returns the index of a position in Text.
func (f *File) Offset(at token.Pos) int { return f.positions.Offset(at) }

// Line returns the line number of a position in Text, ignoring //line directives.
func (f *File) Line(at token.Pos) int { return f.positions.PositionFor(at, false).Line }

// Position returns a position as adjusted by //line directives. Call stacks and coverage profiles use such
// positions.
func (f *File) Position(at token.Pos) token.Position { return f.positions.Position(at) }

// Insert puts text before a position. Several texts at one position appear in the order of the calls of Insert.
func (f *File) Insert(at token.Pos, text string) {
	f.insertions = append(f.insertions, insertion{f.Offset(at), text})
}

// Edited reports whether anything has been inserted.
func (f *File) Edited() bool { return len(f.insertions) > 0 }

// Bytes returns a copy of Text with all insertions so far.
func (f *File) Bytes() []byte {
	slices.SortStableFunc(f.insertions, func(a, b insertion) int { return cmp.Compare(a.offset, b.offset) })
	var out []byte
	copied := 0
	for _, in := range f.insertions {
		out = append(out, f.Text[copied:in.offset]...)
		out = append(out, in.text...)
		copied = in.offset
	}
	return append(out, f.Text[copied:]...)
}
