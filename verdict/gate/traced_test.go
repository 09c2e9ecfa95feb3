package gate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// traceWith returns the trace of a service that decodes each message once, with some added events.
func traceWith(events string) verdict.Record {
	series := verdict.Series{Scenario: "orders", Path: verdict.Messages}
	return verdict.Record{
		Settings: map[string]string{verdict.SettingMinBytes: "64 B", verdict.SettingEvents: events},
		Runs: []verdict.Run{{
			Series: series, Number: 1, Messages: 100, Traced: true, Unit: verdict.UnitCall,
			Counted: []string{"decode", "copy"}, Nodes: []verdict.Node{{Name: "-"}},
		}},
		Facts:   []verdict.Fact{{Place: verdict.Place{Series: series, Node: "-", Site: "main.handle", Event: "decode"}, Run: 1, Count: 1, Steady: 1, Bytes: 2000}},
		Samples: []verdict.Sample{{Series: series, Run: 1, Metric: verdict.MessageSize, Value: 2000}},
	}
}

func parsed(t *testing.T, text []byte) []Budget {
	t.Helper()
	b, err := Parse("budget.yaml", text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return []Budget{b}
}

func TestDroppedEvents(t *testing.T) {
	var many string // longer than a line of YAML
	for i := range 8 {
		many += fmt.Sprintf("decode=example.org/shop/wire.(Order%d).Parse ", i)
	}
	for name, test := range map[string]struct{ before, after, dropped string }{
		"the same":     {"decode=a.F", "decode=a.F", ""},
		"renamed":      {"decode=a.F", "decode=a.G", ""},
		"more":         {"decode=a.F", "hash=a.H decode=a.F", ""},
		"none before":  {"", "decode=a.F", ""},
		"given twice":  {"decode=a.F decode=a.F", "decode=a.F", ""},
		"many":         {many + "hash=*.(*).H", many + "hash=*.(*).H", ""},
		"the only one": {"decode=a.F", "", "decode=a.F"},
		"one of two":   {"decode=a.F decode=a.G", "decode=a.G decode=a.G", "decode=a.F"},
		"another kind": {"decode=a.F", "hash=a.H", "decode=a.F"},
		"one of many":  {many + "decode=a.F", many, "decode=a.F"},
	} {
		before, after := traceWith(test.before), traceWith(test.after)
		first, err := Init(before)
		if err != nil {
			t.Fatal(err)
		}
		settings, _, _ := strings.Cut(string(first), "\nlimits:")
		for limit, report := range map[string]Report{
			"traced": Judge(parsed(t, first), after, nil),
			"max":    Judge(parsed(t, []byte(settings+"limits: [{metric: decodes/msg, max: 1}]")), after, nil),
			"change": Judge(parsed(t, []byte("limits: [{metric: decodes/msg, change: 0%}]")), after, &before),
		} {
			want := verdict.ExitOK
			if test.dropped != "" {
				want = verdict.ExitUnusable
			}
			if report.ExitCode() != want || test.dropped != "" && !strings.Contains(report.Results[0].Cause, "no longer traced ("+test.dropped+")") {
				t.Errorf("%s, %s: exit code %d, want %d: %+v", name, limit, report.ExitCode(), want, report.Entries())
			}
		}
	}
}
