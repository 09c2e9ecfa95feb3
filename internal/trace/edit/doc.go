// Package edit parses a Go file and inserts text into it, for the two rewriters of source: the one of
// a traced build and the one of the aliasing check. It never reformats, so an insertion without a
// line break leaves every line where it was.
package edit
