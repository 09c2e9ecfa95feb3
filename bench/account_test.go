package bench

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// recordOfPair returns the record of a publisher with these counts and a receiver that decodes each
// of ten messages, as it is read back from JSON.
func recordOfPair(t *testing.T, publisher []counters.SiteCounts) verdict.Record {
	t.Helper()
	s := session{record: verdict.Record{Kind: verdict.Kind, SchemaVersion: verdict.SchemaVersion}}
	run := verdict.Run{Series: verdict.Series{Scenario: Macro, Path: "own"}, Number: 1, Format: string(format.Bench), Messages: 10}
	s.count(&run, []Account{
		{Node: verdict.Node{Name: "A", Role: verdict.RolePublisher, Delivered: 10}, Sites: publisher},
		{Node: verdict.Node{Name: "B", Role: verdict.RoleReceiver, Delivered: 10}, Sites: tenDecodes},
	}, run.Messages)
	s.record.Runs = append(s.record.Runs, run)

	var text bytes.Buffer
	if err := verdict.WriteJSON(&text, s.record); err != nil {
		t.Fatal(err)
	}
	r, err := verdict.Read(text.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

var tenDecodes = []counters.SiteCounts{{Site: "own.receive", Counts: counters.Counts{Decodes: 10, DecodedBytes: 1000}}}

func TestNodeWithoutCounters(t *testing.T) {
	r := recordOfPair(t, nil)
	if !slices.ContainsFunc(r.Limitations, func(text string) bool { return strings.HasPrefix(text, "Node A of macro own does not count") }) {
		t.Errorf("limitations %q do not name node A", r.Limitations)
	}
	first, err := gate.Init(r)
	if err != nil || !strings.Contains(string(first), "metric: decodes/msg\n    max: 1\n") {
		t.Errorf("the first budget does not limit decodes to 1: %v\n%s", err, first)
	}
	for node, want := range map[string]int{"A": verdict.ExitUnusable, "publisher": verdict.ExitUnusable, "B": verdict.ExitOK, "all": verdict.ExitOK} {
		budget, err := gate.Parse("budget.yaml", []byte("limits: [{metric: decodes/msg, max: 1, node: "+node+"}]"))
		if err != nil {
			t.Fatal(err)
		}
		if report := gate.Judge([]gate.Budget{budget}, r, nil); report.ExitCode() != want {
			t.Errorf("a limit on node %s: want exit code %d: %+v", node, want, report.Entries())
		}
	}
	if result := diff.Compare(r, r, diff.Options{}); result.Exit != verdict.ExitOK {
		t.Errorf("against itself: %+v", result.Headline())
	}
}

func TestNodeThatLosesItsCountersHasNotImproved(t *testing.T) {
	result := diff.Compare(recordOfPair(t, tenDecodes), recordOfPair(t, nil), diff.Options{})
	if result.Exit == verdict.ExitOK || len(result.Causes) > 0 || !strings.Contains(result.Headline()[0].Sentence, "node A no longer counts") {
		t.Errorf("exit code %d: %+v", result.Exit, result.Headline())
	}
}
