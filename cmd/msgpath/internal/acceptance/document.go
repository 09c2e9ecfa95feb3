package acceptance

import (
	"context"
	"errors"
	"regexp"

	"github.com/msgpath/msgpath/verdict"
)

const (
	document   = "docs/baseline.md"
	regenerate = "regenerate it (.ci/documents baseline) and commit it"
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
// on neither the workload nor the machine.
func compareCounts(documented, run *verdict.Record) result {
	for _, series := range documented.Series() {
		if run.Values(series, "decodes/msg", verdict.Where{}) == nil {
			return notRun("%s has %s, of which there is no valid run with counts", document, series.Name())
		}
	}
	compared := 0
	for _, series := range run.Series() {
		for _, role := range []string{verdict.RoleAll, verdict.RolePublisher, verdict.RoleReceiver} {
			for _, metric := range []string{"decodes/msg", "hashes/msg"} {
				where := verdict.Where{Node: role}
				want, got := documented.Values(series, metric, where), run.Values(series, metric, where)
				if len(want)+len(got) == 0 {
					continue // micro has no roles
				}
				if want, got := formatCounts(want), formatCounts(got); want != got {
					return fail("%s (%s) has %s %s, but %s in HEAD says %s: if that is intended, %s", series.Name(), role, got, metric, document, want, regenerate)
				}
				compared++
			}
		}
	}
	if compared == 0 {
		return notRun("the run has no counts to compare")
	}
	return pass("all %d decode and hash counts match the CSV of %s in HEAD", compared, document)
}
