package gate

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/msgpath/msgpath"
	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/verdict"
)

// relayRuns returns two runs of one series in which A publishes, and B and C receive.
func relayRuns() verdict.Record {
	series := verdict.Series{Scenario: "macro", Path: "zerocopy"}
	r := verdict.Record{
		Settings: map[string]string{"messages": "1000", "workload": "seed 42"},
		Sites:    []string{"relay.handler", "relay.publish", "relay.validator"},
	}
	for run := 1; run <= 2; run++ {
		r.Runs = append(r.Runs, verdict.Run{
			Series: series, Number: run, Messages: 1000, Counted: []string{"decode", "hash", "encode"},
			Nodes: []verdict.Node{
				{Name: "A", Role: verdict.RolePublisher},
				{Name: "B", Role: verdict.RoleReceiver, Delivered: 1000},
				{Name: "C", Role: verdict.RoleReceiver, Delivered: 1000},
			},
		})
		for _, f := range []struct{ node, site, event string }{
			{"A", "relay.publish", "encode"},
			{"A", "relay.publish", "hash"},
			{"B", "relay.validator", "decode"},
			{"C", "relay.validator", "decode"},
		} {
			place := verdict.Place{Series: series, Node: f.node, Site: f.site, Event: f.event}
			r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: run, Count: 1, Bytes: 65000})
			if run == 1 {
				r.Lines = append(r.Lines, verdict.Line{Place: place, At: []string{"relay/" + f.event + ".go:12"}})
			}
		}
		for metric, value := range map[string]float64{
			verdict.Allocated: 150e3, verdict.CPUTime: 100e-6 * float64(run), verdict.WallTime: 200e-6,
		} {
			r.Samples = append(r.Samples, verdict.Sample{Series: series, Run: run, Metric: metric, Value: value})
		}
		r.Samples = append(r.Samples, verdict.Sample{Series: series, Run: run, Metric: verdict.Latency, At: 99, Value: 5e-3})
	}
	slices.SortFunc(r.Samples, func(a, b verdict.Sample) int { return strings.Compare(a.Metric, b.Metric) })
	return r
}

func TestParseReportsEverythingAtOnce(t *testing.T) {
	const all = "name, scenario, path, node, site, metric, min, max, equal, change, better, traced, warn, reason, optional"
	for name, test := range map[string]struct {
		text string
		want []string
	}{
		"everything": {`setings: {messages: 3}
limits:
  - mertic: decodes/msg
    max: many
    warn: perhaps
  - metric: decodes/msg
  - max: 3
  - metric: decodes/msg
    max: 3 kB
    min: 5%
  - metric: allocated bytes/msg
    max: 3 ms
  - metric: time/msg
    equal: 3 parsecs
  - {metric: hashes/msg, min: 3, max: 2}
  - {metric: hashes/msg, min: 3, equal: 3}
  - {metric: hashes/msg, max: 3, max: 4}
  - {metric: {a: b}, max: [3], name: [x]}
`, []string{
			`1: unknown field "setings"; there are format, settings, limits`,
			`3: unknown field "mertic"; there are ` + all,
			`4: want a number, for example 2, 14 kB, 3 ms or 5%, not many`,
			`5: want true or false, not perhaps`,
			`6: the limit has none of min, max, equal, change`,
			`7: the limit has no metric, as decodes/msg`,
			`8: 5% stands under min, max or equal: only change takes %`,
			`8: 3 kB is no number of decodes/msg`,
			`11: 3 ms is no number of allocated bytes/msg`,
			`14: want a number, for example 2, 14 kB, 3 ms or 5%, not 3 parsecs`,
			`15: min 3 is above max 2`,
			`16: equal cannot be combined with min or max`,
			`17: mapping key "max" already defined at line 17`,
			`18: want a name or a list of names`,
			`18: want a number, for example 2, 14 kB, 3 ms or 5%, not a list`,
			`18: want a text, not a list`,
		}},
		"nothing":       {"", []string{"1: no documents in stream"}},
		"no limit":      {"limits: []", []string{"1: the budget has no limits"}},
		"no list":       {"limits: 3", []string{"1: want a list of limits, not 3"}},
		"star":          {"limits:\n  - node: *\n    max: 1", []string{`2: a name that begins with * needs quotes, as "*"`}},
		"no YAML":       {"limits:\n\t- max: 1", []string{"2: found character that cannot start any token"}},
		"two documents": {"limits: [{metric: x, max: 1}]\n---\nlimits: []", []string{"1: expected single document, found multiple"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse("b.yaml", []byte(test.text))
			var want []string
			for _, line := range test.want {
				want = append(want, "b.yaml:"+line)
			}
			if diff := cmp.Diff(strings.Join(want, "\n"), fmt.Sprint(err)); diff != "" {
				t.Error("errors (-want +got):\n", diff)
			}
		})
	}
}

func TestJudge(t *testing.T) {
	extraDecode := func(r *verdict.Record) { r.Facts[6].Count++ } // B decodes twice in the second run
	for name, test := range map[string]struct {
		limit  string
		change func(run *verdict.Record)
		base   func(base *verdict.Record) // edits the baseline; nil for no baseline
		status Status                     // expected status of the worst result
		code   int
		cause  string
	}{
		"sum over nodes":     {limit: "metric: decodes/msg, equal: 2", status: Holds},
		"node by role":       {limit: "metric: decodes/msg, node: publisher, max: 0", status: Holds},
		"each node":          {limit: "metric: decodes/msg, node: '*', max: 1", status: Holds},
		"list of nodes":      {limit: "metric: decodes/msg, node: [B, C], equal: 1", status: Holds},
		"site":               {limit: "metric: decodes/msg, site: relay.validator, equal: 2", status: Holds},
		"site without event": {limit: "metric: decodes/msg, site: relay.handler, max: 0", status: Holds},
		"pattern of series":  {limit: "metric: decodes/msg, scenario: mac*, path: '*copy', max: 1", status: Failed, code: 1},
		"list of metrics":    {limit: "metric: [hashes/msg, decodes/msg], max: 1", status: Failed, code: 1},
		"below min":          {limit: "metric: decodes/msg, min: 3", status: Failed, code: 1},
		"warning":            {limit: "metric: decodes/msg, min: 3, warn: true", status: Warning},
		"one run of two":     {limit: "metric: decodes/msg, max: 2", change: extraDecode, status: Failed, code: 1},

		"median":                  {limit: "metric: CPU time/msg, max: 150 µs", status: Holds},
		"median above":            {limit: "metric: CPU time/msg, max: 149 µs", status: Failed, code: 1},
		"percentile":              {limit: "metric: latency p99, max: 5 ms", status: Holds},
		"rate":                    {limit: "metric: messages/s, min: 5001", status: Failed, code: 1},
		"memory":                  {limit: "metric: allocated bytes/msg, max: 0.15 MB", status: Holds},
		"memory elsewhere":        {limit: "metric: allocated bytes/msg, max: 1", change: func(r *verdict.Record) { r.Settings["messages"] = "10" }, status: Unexamined, code: 4, cause: "b is for runs with messages = 1000, and this one has 10"},
		"bytes elsewhere":         {limit: "metric: hashed bytes/msg, max: 1", change: func(r *verdict.Record) { r.Settings["messages"] = "10" }, status: Unexamined, code: 4, cause: "b is for runs with messages = 1000, and this one has 10"},
		"bytes of other messages": {limit: "metric: hashed bytes/msg, change: 0%", base: func(b *verdict.Record) { b.Settings["workload"] = "seed 7" }, status: Unexamined, code: 4, cause: "workload is seed 42 in the run, and seed 7 in the base"},
		"counts of any setting":   {limit: "metric: decodes/msg, max: 2", change: func(r *verdict.Record) { r.Settings["messages"] = "10" }, status: Holds},

		"other path":        {limit: "metric: decodes/msg, path: raw, max: 0", status: Unexamined, code: 4, cause: "the run has no raw"},
		"not counted":       {limit: "metric: copies/msg, max: 9", status: NotKnown, code: 3, cause: "macro zerocopy: copies/msg was not measured"},
		"misspelt metric":   {limit: "metric: decode/msg, max: 9", status: NotKnown, code: 3, cause: "macro zerocopy: decode/msg was not measured"},
		"misspelt node":     {limit: "metric: decodes/msg, node: reciever, max: 9", status: NotKnown, code: 3, cause: "macro zerocopy has no node reciever"},
		"misspelt site":     {limit: "metric: decodes/msg, site: relay.validatr, max: 9", status: NotKnown, code: 3, cause: "the run has no site relay.validatr"},
		"only totals":       {limit: "metric: decodes/msg, site: relay.handler, max: 9", change: func(r *verdict.Record) { r.Facts[2].Site = "-" }, status: NotKnown, code: 3, cause: "macro zerocopy, relay.handler: decodes/msg is missing in 1 of 2 runs"},
		"one run uncounted": {limit: "metric: decodes/msg, max: 9", change: func(r *verdict.Record) { r.Runs[1].Counted = nil }, status: NotKnown, code: 3, cause: "macro zerocopy: decodes/msg is missing in 1 of 2 runs"},
		"untagged build":    {limit: "metric: [decodes/msg, hashes/msg], site: '*', max: 9", change: func(r *verdict.Record) { r.Runs[0].Counted, r.Runs[1].Counted, r.Facts = nil, nil, nil }, status: NotKnown, code: 3, cause: "nothing was counted: build with -tags=msgpathcounters"},
		"unusable":          {limit: "metric: decodes/msg, max: 9", change: func(r *verdict.Record) { r.Runs[1].Unusable = "a message was lost" }, status: Holds, code: 3},

		"no base":               {limit: "metric: decodes/msg, change: 0%", status: NotKnown, code: 3, cause: "the limit is for a change: give the run before as --base"},
		"no change":             {limit: "metric: decodes/msg, change: 0%", base: func(*verdict.Record) {}, status: Holds},
		"a rise in one run":     {limit: "metric: decodes/msg, change: 49%", change: extraDecode, base: func(*verdict.Record) {}, status: Failed, code: 1},
		"a rise allowed":        {limit: "metric: decodes/msg, change: 1", change: extraDecode, base: func(*verdict.Record) {}, status: Holds},
		"varied before":         {limit: "metric: decodes/msg, change: 0%", change: extraDecode, base: extraDecode, status: Holds},
		"rise from 0":           {limit: "metric: decodes/msg, site: '*', change: 50%", change: func(r *verdict.Record) { r.Facts[2].Site = "relay.handler" }, base: func(*verdict.Record) {}, status: Failed, code: 1},
		"slower":                {limit: "metric: CPU time/msg, change: 2%", base: func(b *verdict.Record) { halve(b, verdict.CPUTime) }, status: Failed, code: 1},
		"rate fell":             {limit: "metric: messages/s, change: 40%", base: func(b *verdict.Record) { halve(b, verdict.WallTime) }, status: Failed, code: 1},
		"rate rose":             {limit: "metric: messages/s, change: 0%", change: func(b *verdict.Record) { halve(b, verdict.WallTime) }, base: func(*verdict.Record) {}, status: Holds},
		"base elsewhere":        {limit: "metric: CPU time/msg, change: 2%", base: func(b *verdict.Record) { b.Environment = map[string]string{"cpu": "fast"} }, status: Unexamined, code: 4, cause: "cpu is not set in the run, and fast in the base"},
		"count and elsewhere":   {limit: "metric: decodes/msg, change: 2%", base: func(b *verdict.Record) { b.Environment = map[string]string{"cpu": "fast"} }, status: Holds},
		"base is unusable":      {limit: "metric: decodes/msg, change: 2%", base: func(b *verdict.Record) { b.Runs[0].Unusable = "a message was lost" }, status: Holds, code: 3},
		"base is uncounted":     {limit: "metric: decodes/msg, change: 2%", base: func(b *verdict.Record) { b.Runs[0].Counted = nil }, status: NotKnown, code: 3, cause: "base: macro zerocopy: decodes/msg is missing in 1 of 2 runs"},
		"run has no such":       {limit: "metric: decodes/msg, change: 2%", change: func(r *verdict.Record) { *r = verdict.Record{} }, base: func(*verdict.Record) {}, status: Failed, code: 1, cause: "the base has macro zerocopy, and the run has not"},
		"base has no such, max": {limit: "metric: decodes/msg, max: 1, change: 2%", base: func(b *verdict.Record) { *b = verdict.Record{} }, status: Failed, code: 1},
		"light peers in base": {limit: "metric: decodes/msg, change: 2%", base: func(b *verdict.Record) {
			b.Runs = append(b.Runs, verdict.Run{Series: verdict.Series{Scenario: "macro", Path: "zerocopy+light"}, Number: 1})
		}, status: Holds},
		"base has no such": {limit: "metric: decodes/msg, change: 2%", base: func(b *verdict.Record) { *b = verdict.Record{} }, status: Unexamined, code: 4, cause: "the base has no macro zerocopy"},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := Parse("b", []byte("settings: {messages: 1000}\nlimits: [{"+test.limit+"}]"))
			if err != nil {
				t.Fatal(err)
			}
			run := relayRuns()
			if test.change != nil {
				test.change(&run)
			}
			var base *verdict.Record
			if test.base != nil {
				before := relayRuns()
				test.base(&before)
				base = &before
			}
			report := Judge([]Budget{b}, run, base)
			worst := report.Results[0]
			for _, r := range report.Results {
				if r.Status != Holds {
					worst = r
				}
			}
			if worst.Status != test.status || worst.Cause != test.cause || report.ExitCode() != test.code {
				t.Errorf("%s (%s), exit code %d; want %s (%s), %d", worst.Status, worst.Cause, report.ExitCode(), test.status, test.cause, test.code)
			}
		})
	}
}

// A failed limit must name every call site that adds to the count. With a base, it names only the sites that rose.
func TestCause(t *testing.T) {
	b, err := Parse("b", []byte("limits: [{metric: decodes/msg, max: 2}]"))
	if err != nil {
		t.Fatal(err)
	}
	run, base := relayRuns(), relayRuns()
	more := run.Facts[2]
	more.Site = "relay.handler"
	run.Facts = append(run.Facts, more)
	for want, base := range map[string]*verdict.Record{"[relay.validator (relay/decode.go:12) relay.handler]": nil, "[relay.handler]": &base} {
		if got := fmt.Sprint(Judge([]Budget{b}, run, base).Results[0].At); got != want {
			t.Errorf("behind the count are %s, want %s", got, want)
		}
	}
}

// A failed limit on bytes must name the call site whose bytes rose.
func TestCauseOfBytes(t *testing.T) {
	b, err := Parse("b", []byte("limits: [{metric: decoded bytes/msg, change: 0%}]"))
	if err != nil {
		t.Fatal(err)
	}
	run, base := relayRuns(), relayRuns()
	run.Facts[2].Bytes++
	if got := fmt.Sprint(Judge([]Budget{b}, run, &base).Results[0].At); got != "[relay.validator (relay/decode.go:12)]" {
		t.Errorf("behind the bytes are %s", got)
	}
}

func halve(r *verdict.Record, metric string) {
	for i := range r.Samples {
		if r.Samples[i].Metric == metric {
			r.Samples[i].Value /= 2
		}
	}
}

// noRise allows no count to rise. It is the example in the package documentation.
const noRise = `limits:
  - node: "*"
    site: "*"
    metric: [decodes/msg, hashes/msg, id hashes/msg, encodes/msg, copies/msg]
    change: 0%
`

// A valid record must pass the budget that Init writes for it, and must pass noRise with itself as the base. One more
// event per message, anywhere, must fail both.
func TestRecordPassesItsInitBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		run := verdict.Record{Settings: map[string]string{"workload": "a: b", "window": strings.Repeat("too long for a line ", 9) + "\u202e", "rate": strings.Repeat("a b", 99)}}
		series := rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) verdict.Series {
			return verdict.Series{
				Scenario: rapid.SampledFrom([]string{"micro", "BenchmarkRelay/size=8", "true", "3"}).Draw(t, "scenario"),
				Path:     rapid.SampledFrom([]string{"", "raw", "zerocopy+disk", "null"}).Draw(t, "path"),
			}
		}), 1, 4, rapid.ID).Draw(t, "series")
		runs := rapid.IntRange(1, 3).Draw(t, "runs")
		for _, s := range series {
			nodes := []verdict.Node{{Name: "A", Role: verdict.RolePublisher}, {Name: "B", Role: verdict.RoleReceiver}}
			var facts []verdict.Fact
			for _, node := range nodes {
				for _, site := range []string{"x.one", "x.two"} {
					for _, event := range verdict.CounterEvents {
						if count := rapid.SampledFrom([]float64{0, 1, 3, 1. / 3}).Draw(t, "count"); count > 0 {
							facts = append(facts, verdict.Fact{Place: verdict.Place{Series: s, Node: node.Name, Site: site, Event: event}, Count: count})
						}
					}
				}
			}
			for n := 1; n <= runs; n++ {
				run.Runs = append(run.Runs, verdict.Run{Series: s, Number: n, Nodes: nodes, Counted: verdict.CounterEvents})
				for _, f := range facts {
					f.Run = n
					run.Facts = append(run.Facts, f)
				}
				run.Samples = append(run.Samples, verdict.Sample{Series: s, Run: n, Metric: verdict.Allocated, Value: rapid.Float64Range(0, 1e9).Draw(t, "allocated")})
			}
		}
		if len(run.Facts) == 0 {
			t.Skip("a record whose counts are all 0 is invalid")
		}
		text, err := Init(run)
		if err != nil {
			t.Fatal(err)
		}
		own, err := Parse("own", text)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		rise, err := Parse("no rise", []byte(noRise))
		if err != nil {
			t.Fatal(err)
		}
		if code := Judge([]Budget{own, rise}, run, &run).ExitCode(); code != verdict.ExitOK {
			t.Fatalf("exit code %d on the same run\n%s", code, text)
		}
		if lowered, changes, err := Ratchet("own", text, run); err != nil || len(changes) > 0 || !bytes.Equal(lowered, text) {
			t.Fatalf("ratchet on the same run: %v, %v", changes, err)
		}

		worse := run
		at := rapid.SampledFrom(run.Runs).Draw(t, "run")
		worse.Facts = append(slices.Clone(run.Facts), verdict.Fact{Run: at.Number, Count: 1, Place: verdict.Place{
			Series: at.Series, Node: rapid.SampledFrom([]string{"A", "B"}).Draw(t, "node"),
			Site: rapid.SampledFrom([]string{"x.one", "x.new"}).Draw(t, "site"), Event: rapid.SampledFrom(verdict.CounterEvents).Draw(t, "event"),
		}})
		for _, b := range []Budget{own, rise} {
			if code := Judge([]Budget{b}, worse, &run).ExitCode(); code != verdict.ExitFailed {
				t.Fatalf("%s: exit code %d with one event more\n%s", b.File, code, text)
			}
		}
	})
}

func TestInitOfBenchmarkLines(t *testing.T) {
	run, err := verdict.Read([]byte("BenchmarkEcho-2 1000 12345 ns/op 2 decodes/op 1 hashes/op 0 copies/op 4000 B/op 30 allocs/op\n"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := Init(run)
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "testdata/init.yaml", text)
	if _, err := Init(verdict.Record{}); err == nil {
		t.Error("a record without runs has a budget")
	}
}

func TestInitOfFormatOneStatesItsLimits(t *testing.T) {
	data, err := os.ReadFile("../../docs/examples/relay.trace")
	if err != nil {
		t.Fatal(err)
	}
	run, err := verdict.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	text, err := Init(run)
	if err != nil || !strings.Contains(string(text), "only bytes.Clone") || strings.Contains(string(text), "Counts are exact") {
		t.Errorf("%v:\n%s", err, text)
	}
}

func TestRatchet(t *testing.T) {
	const budget = `# what we agreed on
limits:
  - metric: decodes/msg   # of all nodes
    max: 5                # was 6
  - {name: µµ, metric: encoded bytes/msg, max: "70 kB"}
  - {metric: hashes/msg, equal: &twice 2}
  - {metric: encodes/msg, max: *twice}
  - {metric: decodes/msg, max: &many 9, min: 3}
  - {metric: decodes/msg, max: *many}     # 2 are measured
  - {metric: decodes/msg, node: [A, B], equal: 5} # 0 and 1 are measured
  - {metric: decodes/msg, max: 1}         # fails, and stays
  - {metric: decodes/msg, min: 1}
  - {metric: copies/msg, max: 7}          # not counted
  - {metric: allocated bytes/msg, max: 1 MB}
  - {metric: decodes/msg, path: raw, max: 7}
`
	want := strings.NewReplacer("max: 5 ", "max: 2 ", "70 kB", "65 kB", "&twice 2", "&twice 1", "&many 9", "&many 3").Replace(budget)
	got, changes, err := Ratchet("b", []byte(budget), relayRuns())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error("budget (-want +got):\n", diff)
	}
	const line = "limits: [{metric: hashes/msg, max: 100}, {metric: encodes/msg, max: 100}]"
	if got, _, err := Ratchet("b", []byte(line), relayRuns()); string(got) != strings.ReplaceAll(line, "100", "1") {
		t.Errorf("two numbers on a line: %s, %v", got, err)
	}
	if len(changes) != 4 || changes[1].String() != "line 5: µµ: 65 kB instead of 70 kB" {
		t.Errorf("changes: %v", changes)
	}
}

// TestReport compares each output format with a golden file. Failures come first, then unmeasured figures, then
// warnings. The limits that pass share one line.
func TestReport(t *testing.T) {
	b, err := Parse("budget.yaml", []byte(`settings: {messages: 1000}
limits:
  - {name: hashed once, metric: hashes/msg, max: 1}
  - {name: encoded once, metric: encodes/msg, max: 1}
  - {name: the baseline path decodes often, metric: decodes/msg, min: 4, warn: true, reason: it was published so}
  - name: each receiver decodes once
    node: "*"
    metric: decodes/msg
    max: 1
    reason: the receiver's validator decodes, and everything that comes after the validator in the node shares the result
  - {metric: decodes/msg, site: "*", change: 0%}
  - {metric: allocated bytes/msg, max: 149.99 kB}
  - {name: nothing is copied, metric: copies/msg, max: 0}
  - {metric: copied bytes/msg, max: 0}
  - {metric: decodes/msg, path: [raw, baseline], max: 0}
`))
	if err != nil {
		t.Fatal(err)
	}
	run, base := relayRuns(), relayRuns()
	run.Facts[6].Count++
	run.Runs = append(run.Runs, verdict.Run{Series: run.Runs[0].Series, Number: 3, Unusable: "node B delivered 999 of 1000 messages"})
	report := Judge([]Budget{b}, run, &base)
	var text, markdown, json bytes.Buffer
	for _, err := range []error{
		WriteText(&text, report), WriteMarkdown(&markdown, report), WriteJSON(&json, report),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	golden.Equal(t, "testdata/report.txt", text.Bytes())
	golden.Equal(t, "testdata/report.md", markdown.Bytes())
	golden.Equal(t, "testdata/report.json", json.Bytes())
	for line := range strings.Lines(text.String()) {
		if n := len([]rune(strings.TrimRight(line, "\n"))); n > 100 {
			t.Errorf("%d columns: %s", n, line)
		}
	}
}

// msgpath.lock must pass the built-in acceptance budget. The memory budget must parse, but does not apply to a lock.
func TestShippedBudgets(t *testing.T) {
	lock, err := verdict.Read(msgpath.Lock)
	if err != nil {
		t.Fatal(err)
	}
	roles := map[string]string{"A": verdict.RolePublisher, "B": verdict.RoleReceiver} // a lock stores no roles
	for _, run := range lock.Runs {
		for i, n := range run.Nodes {
			run.Nodes[i].Role = roles[n.Name]
		}
	}
	for name, want := range map[string]int{"acceptance": verdict.ExitOK, "memory": verdict.ExitUnexamined} {
		text, err := msgpath.Budget(name)
		if err != nil {
			t.Fatal(err)
		}
		b, err := Parse(name, text)
		if err != nil {
			t.Fatal(err)
		}
		if report := Judge([]Budget{b}, lock, nil); report.ExitCode() != want {
			t.Errorf("%s: exit code %d, want %d: %+v", name, report.ExitCode(), want, report.Entries())
		}
	}
}
