package report

import (
	"bytes"
	"regexp"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/verdict/diff"
)

// submatches returns the first group of each match of pattern in page.
func submatches(pattern string, page []byte) (texts []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(page, -1) {
		texts = append(texts, string(match[1]))
	}
	return texts
}

func TestEachLinkHasOneTarget(t *testing.T) {
	all := pages(t)
	all["CSV"] = routesCSVPage(t)
	// A page about traces has no table of counts in which to mark a rise.
	risenTrace := all["trace"]
	rise := diff.Change{Place: risenTrace.Run.Facts[0].Place, After: 1}
	risenTrace.Diff = &diff.Result{Causes: []diff.Cause{{Sentence: "one more", Places: []diff.Change{rise}}}}
	all["rise in a trace"] = risenTrace

	for name, p := range all {
		page := render(t, WriteHTML, p)
		targets := make(map[string]int)
		for _, id := range submatches(` id="(.*?)"`, page) {
			targets[id]++
		}
		for _, id := range submatches(`href="#(.*?)"`, page) {
			if targets[id] != 1 {
				t.Errorf("%s: %d elements have the id %q", name, targets[id], id)
			}
		}
	}
}

func TestTotalsLinkToTheirCallSites(t *testing.T) {
	page := render(t, WriteHTML, routesPage(t))
	for row, want := range map[string][]string{
		"store":                        {"route store", "100kB"},
		"macro raw&#43;waku&#43;light": {"macro", "raw&#43;<wbr>waku&#43;<wbr>light"},
	} {
		ids := submatches(`<a href="#([^"]*)">`+row+`</a>`, page)
		if len(ids) != 1 {
			t.Fatalf("%s has the links %q", row, ids)
		}
		above, below, _ := bytes.Cut(page, []byte(` id="`+ids[0]+`">`))
		folds := submatches(`<summary>(.*?)</summary>`, above)
		column, _, _ := bytes.Cut(below, []byte("</th>"))
		if got := []string{folds[len(folds)-1], string(column)}; !slices.Equal(got, want) {
			t.Errorf("%s leads to the fold and column %q, want %q", row, got, want)
		}
	}
}

func TestSectionsAreLinkedFromTheTop(t *testing.T) {
	for name, p := range map[string]Page{"bench": routesPage(t), "lock": pages(t)["lock"], "delivery": delivery(t)} {
		top, below, _ := bytes.Cut(render(t, WriteHTML, p), []byte("</section>"))
		links := submatches(`<li><a href="#(.*?)</a>`, top)
		headings := submatches(`<h2(?: id=")?(.*?)</h2>`, below)
		if len(links) == 0 || !slices.Equal(links, headings) {
			t.Errorf("%s: links %q, headings %q", name, links, headings)
		}
	}
}
