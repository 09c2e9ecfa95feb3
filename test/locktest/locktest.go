package locktest

import (
	"testing"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
)

// Count returns the value that msgpath.lock expects for a metric such as decodes/msg. The value is for the given node,
// or for all nodes if node is "".
func Count(t testing.TB, series verdict.Series, node, metric string) float64 {
	t.Helper()
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil {
		t.Fatal(err)
	}
	values := lock.Values(series, metric, verdict.Where{Node: node})
	if len(values) != 1 {
		t.Fatalf("msgpath.lock has no %s for %s, node %q", metric, series.Name(), node)
	}
	return values[0]
}

// SiteName returns the name under which a site is declared, or "" in a build without counters.
func SiteName(site counters.Site) string {
	for _, name := range counters.Sites() {
		if found, _ := counters.Find(name); found == site {
			return name
		}
	}
	return ""
}
