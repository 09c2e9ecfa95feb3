//go:build go1.24

package recorder

// A traced program embeds its own source, and the recorder copies the lines that appear in call stacks into the trace.
// The source files may be edited or gone by the time the trace is read.

// ownFile is a source file of the program's own modules.
type ownFile struct{ name, text string }

var ownFiles []ownFile // written under appendLock

// maxLineBytes is how much of a source line the trace keeps.
const maxLineBytes = 400

// OwnFile registers text as the source of the file from which it is called, and returns that file's name.
// Packages call it while they are initialized, so never concurrently.
func OwnFile(text string) (name string) {
	name = callerFile()
	all := append(ownFiles, ownFile{name, text})
	systemstack(func() {
		acquire()
		ownFiles = all
		release()
	})
	return name
}

// lineOf returns the text of a line, or "" if the line is not in ownFiles. The caller must hold appendLock.
func lineOf(file string, line int) string {
	for _, f := range ownFiles {
		if f.name != file {
			continue
		}
		start := 0
		for i := 0; i <= len(f.text); i++ {
			if i < len(f.text) && f.text[i] != '\n' {
				continue
			}
			line--
			if line == 0 {
				return f.text[start:min(i, start+maxLineBytes)]
			}
			start = i + 1
		}
	}
	return ""
}
