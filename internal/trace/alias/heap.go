package alias

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// suspectsOf returns for each line that takes a small part of a large buffer one benchmark that runs it.
func suspectsOf(b *build, r run, root string) (suspects []verdict.AliasHeap) {
	for _, e := range r.events {
		if e.name != "part" || e.kind != evidence.Uncopied {
			continue
		}
		at := b.placeOf(e.made, root).At
		for _, f := range b.ownFrames(e.made) {
			name := strings.TrimPrefix(path.Ext(functionName(f)), ".")
			isKnown := slices.ContainsFunc(suspects, func(s verdict.AliasHeap) bool { return s.At == at || s.Benchmark == name })
			if isTestFile(f.file) && strings.HasPrefix(name, "Benchmark") && !isKnown {
				suspects = append(suspects, verdict.AliasHeap{Benchmark: name, At: at})
			}
		}
	}
	return suspects
}

// collection is the part of a line of GODEBUG=gctrace=1 that ends with the live heap.
var collection = regexp.MustCompile(`\d+->\d+->(\d+) MB`)

// liveHeap runs a benchmark with the check off and frequent collections. It returns one result, or
// none if the benchmark fails.
func (b *build) liveHeap(ctx context.Context, dir string, of verdict.AliasHeap) ([]verdict.AliasHeap, error) {
	const iterations = 1000
	env := []string{"GODEBUG=gctrace=1,gcstoptheworld=1", "GOGC=25"} // a concurrent collection counts new garbage as live
	printed, err := b.execute(ctx, dir, env, "-test.run=^$", "-test.bench=^"+of.Benchmark+"$", fmt.Sprint("-test.benchtime=", iterations, "x"))
	if err != nil || !benchmarkResult.Match(printed) {
		return nil, err
	}
	for _, m := range collection.FindAllSubmatch(printed, -1) {
		megabytes, _ := strconv.ParseFloat(string(m[1]), 64) // digits
		of.Bytes = max(of.Bytes, megabytes*(1<<20)/iterations)
	}
	return []verdict.AliasHeap{of}, nil
}
