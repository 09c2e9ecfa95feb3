package acceptance

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

const (
	document   = "docs/baseline.md"
	regenerate = "regenerate the document (.ci/documents baseline) and commit it"
)

// compareDocument reads the document from HEAD, so an uncommitted one does not count.
func (c checkout) compareDocument(ctx context.Context, run *verdict.Record) result {
	if err := c.require("git"); err != nil {
		return notRun("%v", err)
	}
	// This also fails for a source archive that was unpacked inside another repository.
	if _, err := c.run(ctx, "git", "cat-file", "-e", "HEAD:./go.mod"); err != nil {
		return notRun("the source has no readable git history: %v", err)
	}
	text, err := c.run(ctx, "git", "cat-file", "blob", "HEAD:./"+document)
	if err != nil {
		return fail("%s is not in HEAD: %s", document, regenerate)
	}
	documented, err := readDocument(text)
	if err != nil {
		return fail("%s in HEAD: %v: %s", document, err, regenerate)
	}
	return compareCounts(&documented, run)
}

var csvBlock = regexp.MustCompile("(?ms)^```csv\r?\n(.*?)^```")

// readDocument reads the last CSV block, which has every run and role.
func readDocument(text []byte) (verdict.Record, error) {
	blocks := csvBlock.FindAllSubmatch(text, -1)
	if blocks == nil {
		return verdict.Record{}, errors.New("no CSV block")
	}
	return verdict.Read(blocks[len(blocks)-1][1])
}

// compareCounts compares decodes and hashes per message. Unlike bytes and times, they depend
// on neither the workload nor the machine. A lower count passes; macroCounts has the lower
// bounds of the baseline path.
func compareCounts(documented, run *verdict.Record) result {
	for _, series := range documented.Series() {
		if run.Values(series, "decodes/msg", verdict.Where{}) == nil {
			return notRun("%s has %s, of which there is no valid run with counts", document, series.Name())
		}
	}
	compared := 0
	var savings []string
	for _, series := range run.Series() {
		for _, role := range []string{verdict.RoleAll, verdict.RolePublisher, verdict.RoleReceiver} {
			for _, events := range []string{"decodes", "hashes"} {
				metric, where := events+"/msg", verdict.Where{Node: role}
				before, after := documented.Values(series, metric, where), run.Values(series, metric, where)
				if len(before)+len(after) == 0 {
					continue // micro has no roles
				}
				if len(before) == 0 || len(after) == 0 || highest(after) > highest(before) {
					return fail("%s (%s) has %s %s, but %s in HEAD says %s: if that is intended, run make lock, then %s",
						series.Name(), role, formatCounts(after), metric, document, formatCounts(before), regenerate)
				}
				if role == verdict.RoleAll && highest(after) < highest(before) {
					savings = append(savings, fmt.Sprintf("%s: %s %s to %s", series.Name(), events, formatCounts(before), formatCounts(after)))
				}
				compared++
			}
		}
	}
	switch {
	case compared == 0:
		return notRun("the run has no counts to compare")
	case savings != nil:
		return pass("%s; none of the %d counts exceeds the CSV of %s in HEAD", strings.Join(savings, "; "), compared, document)
	}
	return pass("all %d decode and hash counts match the CSV of %s in HEAD", compared, document)
}

// highest returns the largest count of several runs, to the three decimals of the document.
func highest(counts []float64) float64 { return math.Round(slices.Max(counts)*1000) / 1000 }
