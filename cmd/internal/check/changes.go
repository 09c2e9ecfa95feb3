package check

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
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

// sameTests reports whether a package has the same test files in both trees.
func sameTests(base, head *tree, path string) bool {
	old, p := base.packages[path], head.packages[path]
	if old == nil || p == nil {
		return false
	}
	return slices.EqualFunc(slices.Concat(old.TestGoFiles, old.XTestGoFiles), slices.Concat(p.TestGoFiles, p.XTestGoFiles), func(a, b string) bool {
		was, errWas := os.ReadFile(filepath.Join(old.Dir, a))
		is, errIs := os.ReadFile(filepath.Join(p.Dir, b))
		return errWas == nil && errIs == nil && bytes.Equal(was, is)
	})
}

// keepSizes gives an unchanged benchmark its old message size where only copies show that size.
// Otherwise a copy that grew from a header to the payload would pass for a larger message.
func keepSizes(base, head *tree, existing evidence.Comparison, after *verdict.Record) {
	sizes, same := make(map[verdict.Series]float64), make(map[string]bool)
	for _, p := range existing.Pairs {
		was, is := p.Before[0], p.After[0]
		if _, known := same[is.Package]; !known {
			same[is.Package] = sameTests(base, head, is.Package)
		}
		size := existing.Before.Sample(was, verdict.MessageSize, 0)
		if same[is.Package] && was.SizeFrom == verdict.SizeFromCopies && is.SizeFrom == verdict.SizeFromCopies && size > 0 {
			sizes[p.Series] = size
		}
	}
	for i, s := range after.Samples {
		if size, kept := sizes[s.Series]; kept && s.Metric == verdict.MessageSize {
			after.Samples[i].Value = size
		}
	}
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
