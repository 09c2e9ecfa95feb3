package check

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// changedFiles returns the source files of the working tree's packages that differ from the
// base's, as example.org/relay/validate.go. Tests are left out.
func changedFiles(base, head *tree) (files []string) {
	for path, p := range head.packages {
		for _, file := range p.GoFiles {
			var was []byte // a file that cannot be read counts as changed
			if old := base.packages[path]; old != nil {
				was, _ = os.ReadFile(filepath.Join(old.Dir, file))
			}
			if is, _ := os.ReadFile(filepath.Join(p.Dir, file)); !bytes.Equal(was, is) {
				files = append(files, path+"/"+file)
			}
		}
	}
	slices.Sort(files)
	return files
}

// worksIn reports whether a call stack of a trace passes through one of the files.
func worksIn(r verdict.Record, files []string) bool {
	seen := make(map[string]bool)
	for _, chain := range r.Chains {
		for _, frame := range chain.Frames {
			_, line, _ := strings.Cut(frame, " ")
			name, _, _ := strings.Cut(line, ":") // without the path of the main module
			if !seen[name] && slices.ContainsFunc(files, func(file string) bool { return strings.HasSuffix("/"+file, "/"+name) }) {
				return true
			}
			seen[name] = true
		}
	}
	return false
}
