// Package edit parses a Go file and inserts text into it. Traced builds, the aliasing check and the audit of the
// counters rewrite source with it. It never reformats, so an insertion without a line break leaves every line where it
// was.
package edit
