package check

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// sameFiles reports whether some files of a package are the same in two trees. A package is nil in a
// tree that lacks it.
func sameFiles(p, q *goPackage, files func(*goPackage) []string) bool {
	if p == nil || q == nil {
		return false
	}
	return slices.EqualFunc(files(p), files(q), func(a, b string) bool {
		one, errOne := os.ReadFile(filepath.Join(p.Dir, a))
		other, errOther := os.ReadFile(filepath.Join(q.Dir, b))
		return errOne == nil && errOther == nil && bytes.Equal(one, other)
	})
}

// keepSizes gives an unchanged benchmark its old message size where only copies show that size.
// Otherwise a copy that grew from a header to the payload would pass for a larger message.
func keepSizes(base, head *tree, existing evidence.Comparison, after *verdict.Record) {
	sizes, same := make(map[verdict.Series]float64), make(map[string]bool)
	for _, p := range existing.Pairs {
		was, is := p.Before[0], p.After[0]
		if _, known := same[is.Package]; !known {
			same[is.Package] = sameFiles(base.packages[is.Package], head.packages[is.Package], testFiles)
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
