// Package golden compares a test's output with a committed golden file. It is only for tests, because importing it
// adds the flag -update, which rewrites the files. Review rewritten files before you commit them.
package golden
