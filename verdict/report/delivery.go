package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"gonum.org/v1/plot/plotter"

	"github.com/msgpath/msgpath/internal/text/plural"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// section is a part of a delivery report, which shows the results of the inbox benchmarks (see package inbox). A
// section has text, then charts, then tables.
type section struct {
	Title   string
	Text    []string // paragraphs
	Curves  []curve
	Costs   []costChart
	Tables  []grid
	Folded  bool     // the HTML page shows the tables collapsed
	Method  bool     // explains how the runs were made: its tables hold text, and WriteDelivery omits it
	Files   []string // result files to link to
	Picture string   // name of the SVG file with all curves and costs, "" for none
}

// column is a column of a table that compares runs. The field Of holds the column's data: a run, or a part of one.
type column[T any] struct {
	Name string
	Of   T
}

// rowSpec describes a row of a table that compares runs. Cell formats the row's value for one column.
type rowSpec[T any] struct {
	Name string
	Cell func(T) string
}

// sideBySide returns a table of the given columns and rows. It leaves out rows in which no column has a value.
func sideBySide[T any](caption string, columns []column[T], rows []rowSpec[T]) grid {
	g := grid{Caption: caption, Head: []string{""}}
	for _, c := range columns {
		g.Head = append(g.Head, c.Name)
	}
	for _, r := range rows {
		cells := []string{r.Name}
		for _, c := range columns {
			cells = append(cells, cmp.Or(r.Cell(c.Of), notAvailable))
		}
		if slices.ContainsFunc(cells[1:], func(cell string) bool { return cell != notAvailable }) {
			g.Rows = append(g.Rows, cells)
		}
	}
	return g
}

// newColumns returns a column for each run: first msgpath's runs (ours), then the published runs of the Node.js package
// @nestarc/inbox. The columns are named by databaseName, and numbered if several have the same name.
func newColumns[Run any](ours, published []Run, environment func(Run) inbox.Environment) (columns []column[Run]) {
	all := slices.Concat(ours, published)
	runsPerName, numbers := make(map[string]int), make(map[string]int)
	for _, run := range all {
		runsPerName[databaseName(environment(run))]++
	}
	for _, run := range all {
		name := databaseName(environment(run))
		numbers[name]++
		if runsPerName[name] > 1 {
			name += fmt.Sprintf(" %d", numbers[name])
		}
		columns = append(columns, column[Run]{name, run})
	}
	return columns
}

// databaseName returns the name of a run's database, or "nestarc" for a published run, which ran on Node.js.
func databaseName(e inbox.Environment) string {
	switch {
	case e.Node != "":
		return "nestarc"
	case e.SQLite != "":
		return "SQLite"
	case strings.Contains(e.Storage, "tmpfs"):
		return "PostgreSQL tmpfs"
	}
	return "PostgreSQL"
}

// newDeliveryView returns the view of the delivery benchmarks' results, next to the published results if there are any.
func newDeliveryView(p Page, published inbox.Results) (v view) {
	r := p.Delivery
	if published.Baseline != nil || published.Sustained != nil {
		v.Notes = []finding{{Text: "The nestarc columns are from the benchmark reports in the npm package @nestarc/inbox 0.2.0, a transactional inbox for Node.js, " +
			"measured on an Apple M1 Pro with PostgreSQL in Docker. Machine, language and driver differ, so they do not rank the two: " +
			"compare how figures change within a column. Those reports claim neither capacity nor tenant fairness."}}
	}
	var runs []deliveryRun
	var subjects []string
	messages, retried, missedGoals := 0, 0, 0
	add := func(run deliveryRun, problems, limitations []string) {
		runs = append(runs, run)
		for _, problem := range problems {
			v.Failures = append(v.Failures, finding{Text: fmt.Sprintf("Run of %s: %s", run.finished.UTC().Format(time.DateTime), problem)})
		}
		v.Limitations = append(v.Limitations, limitations...)
	}
	if len(r.Baseline) > 0 {
		columns := newColumns(r.Baseline, published.Baseline, func(b inbox.Baseline) inbox.Environment { return b.Metadata.Environment })
		subjects = append(subjects, "throughput")
		v.Sections = append([]section{baselineWorkloadSection(columns)}, baselineSections(columns)...)
		for i, run := range r.Baseline {
			add(newBaselineRun(columns[i]), run.Problems(), run.Limitations)
			missedGoals += len(run.MissedGoals())
			for _, s := range run.Scenarios {
				messages += s.Accepted
			}
		}
	}
	if len(r.Sustained) > 0 {
		columns := newColumns(r.Sustained, published.Sustained, func(s inbox.Sustained) inbox.Environment { return s.Metadata.Environment })
		subjects = append(subjects, "overload and retention")
		v.Sections = slices.Concat(v.Sections, []section{sustainedWorkloadSection(columns)}, sustainedSections(columns))
		for i, run := range r.Sustained {
			add(newSustainedRun(columns[i]), run.Problems(), run.Limitations)
			for _, l := range run.Scenarios {
				messages += l.Accepted
				retried += l.Retried
			}
		}
	}
	v.Title = "Inbox " + strings.Join(subjects, ", ")
	v.Sections = append(v.Sections, reproduceSection(r, runs, p.DeliveryFiles))
	v.Limitations = append(unique(v.Limitations), "The benchmark neither excludes nor records other load on the host.")

	var versions []string
	for _, run := range runs {
		versions = append(versions, run.version)
	}
	v.Names = []string{strings.Join(unique(versions), ", ")}
	v.Measured = slices.MinFunc(runs, func(a, b deliveryRun) int { return a.finished.Compare(b.finished) }).finished.UTC().Format(time.DateTime) + " UTC"
	v.Class, v.Sign, v.Word = "fail", "✕", "No verdict"
	if len(v.Failures) == 0 {
		v.Class, v.Sign, v.Word = "pass", "✓", "Every message had one effect"
		v.Lead = fmt.Sprintf("%s accepted %s messages. None was lost, and no effect was duplicated.", plural.Of(len(runs), "run", "runs"), formatInt(messages))
		if retried > 0 {
			v.Lead += fmt.Sprintf(" %s attempts failed on purpose, were rolled back, and succeeded on retry.",
				formatInt(retried))
		}
		if missedGoals > 0 {
			v.Lead += fmt.Sprintf(" %s missed.", plural.Of(missedGoals, "speedup goal was", "speedup goals were"))
		}
	}
	return v
}

// unique returns a copy of all without repeated texts, in the same order.
func unique(all []string) (texts []string) {
	for _, text := range all {
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return texts
}

// baselineSections returns the sections for the results of "msgpath bench inbox". The tables of the first section have
// a row for each scenario. A second section follows if a run has controls, which are simpler implementations that the
// run compared the inbox with.
func baselineSections(columns []column[inbox.Baseline]) []section {
	type scenario = inbox.BaselineScenario
	var names []string
	controls := section{Title: "Speedup over controls", Text: []string{"A control is a simpler implementation of the same step. The two are interleaved in one run."}}
	var rows []rowSpec[inbox.Baseline]
	for _, c := range columns {
		for _, s := range c.Of.Scenarios {
			if !slices.Contains(names, s.Name) {
				names = append(names, s.Name)
			}
		}
		for _, control := range c.Of.Controls {
			text := fmt.Sprintf("Control for \"%s\": %s.", control.Name, control.Control)
			if slices.Contains(controls.Text, text) {
				continue
			}
			controls.Text = append(controls.Text, text)
			row := func(name string, cell func(of inbox.Control) string) {
				rows = append(rows, rowSpec[inbox.Baseline]{control.Name + ": " + name, func(b inbox.Baseline) string {
					for _, c := range b.Controls {
						if c.Name == control.Name {
							return cell(c)
						}
					}
					return notAvailable
				}})
			}
			row("messages/s / control", func(c inbox.Control) string {
				return formatInts(int(c.Measured.PerSecond), int(c.Simpler.PerSecond))
			})
			row("p95 / control", func(c inbox.Control) string {
				if c.Measured.LatencyMs == nil {
					return notAvailable
				}
				return formatPercentiles(c.Measured.LatencyMs, "p95") + " / " + formatPercentiles(c.Simpler.LatencyMs, "p95")
			})
			row("speedup", func(c inbox.Control) string {
				text := fmt.Sprintf("%.2f", c.Measured.PerSecond/c.Simpler.PerSecond)
				if c.LeastGain > 0 {
					text += fmt.Sprintf(", goal %v", c.LeastGain)
				}
				if c.Missed() {
					text += " MISSED"
				}
				return text
			})
		}
	}
	table := func(caption string, cell func(scenario) string) grid {
		var rows []rowSpec[inbox.Baseline]
		for _, name := range names {
			rows = append(rows, rowSpec[inbox.Baseline]{name, func(b inbox.Baseline) string {
				for _, s := range b.Scenarios {
					if s.Name == name {
						return cell(s)
					}
				}
				return notAvailable
			}})
		}
		return sideBySide(caption, columns, rows)
	}
	sections := []section{{
		Title: "Accepting and handling messages",
		Tables: []grid{
			table("Accepted messages/s, and total time", func(s scenario) string {
				return verdict.FormatValue("", s.Accept.RequestsPerSecond) + " in " + formatMillis(s.Accept.ElapsedMs)
			}),
			table("Accept latency, p50 / p95 / p99", func(s scenario) string { return formatPercentiles(s.Accept.LatencyMs, "p50", "p95", "p99") }),
			table("Handled messages/s, total time, and batches", func(s scenario) string {
				return fmt.Sprintf("%s in %s, %d", verdict.FormatValue("", s.Worker.CompletedPerSecond), formatMillis(s.Worker.DrainMs), s.Worker.Batches)
			}),
			table("New / duplicates / committed effects / unexpected errors", func(s scenario) string {
				return formatInts(s.Accepted, s.Duplicates, s.Worker.CommittedEffects, errorCount(s.Errors))
			}),
		},
	}}
	if rows != nil {
		withControls := slices.DeleteFunc(slices.Clone(columns), func(c column[inbox.Baseline]) bool {
			return c.Of.Controls == nil
		})
		controls.Tables = []grid{sideBySide("Rates and controls", withControls, rows)}
		sections = append(sections, controls)
	}
	return sections
}

// scenarioTexts has the section title ([0]) and the explanation ([1]) of each scenario of "msgpath bench sustained".
var scenarioTexts = map[string][2]string{
	inbox.PublishedSchedule: {"The published schedule", "These are the rates of the published runs. On PostgreSQL, part of the connection pool is held for a while. " +
		"The schedule is an overload only where the peak backlog below is large."},
	inbox.Burst: {"A burst at 1.5 times the drain rate", "The drain rate is measured first, so a backlog builds up however fast the handlers are. Tenants are served round-robin. " +
		"The bursts hold no connections, so they do not show overload under pool pressure."},
	inbox.BurstInOrder: {"The same burst, oldest message first", "Without round-robin scheduling, the cold tenant waits behind the backlog of the hot one."},
}

// sustainedSections returns the sections for the results of "msgpath bench sustained": one for each scenario, one on
// tenant fairness if both inbox.Burst and inbox.BurstInOrder ran, and one on storage.
func sustainedSections(columns []column[inbox.Sustained]) (sections []section) {
	type load = inbox.Load
	var names []string
	for _, c := range columns {
		for _, l := range c.Of.Scenarios {
			if !slices.Contains(names, l.Name) {
				names = append(names, l.Name)
			}
		}
	}
	columnsOf := func(name string) (runs []column[load]) {
		for _, c := range columns {
			for _, l := range c.Of.Scenarios {
				if l.Name == name {
					runs = append(runs, column[load]{c.Name, l})
				}
			}
		}
		return runs
	}
	for _, name := range names {
		runs := columnsOf(name)
		s := section{Title: cmp.Or(scenarioTexts[name][0], name), Picture: pictureName(name), Folded: name != inbox.PublishedSchedule}
		if text := scenarioTexts[name][1]; text != "" {
			s.Text = []string{text}
		}
		for _, c := range []curve{
			newLoadCurve("backlog", runs, func(s inbox.Sample) float64 { return float64(s.Backlog) }),
			newLoadCurve("callers waiting for a connection", runs, func(s inbox.Sample) float64 {
				if s.PoolQueue == nil {
					return math.NaN()
				}
				return float64(*s.PoolQueue)
			}),
			newLoadCurve("accept latency, p95 per second", runs, func(s inbox.Sample) float64 { return percentile(s.AcceptMs, "p95") / 1000 }),
		} {
			if c.Lines != nil {
				s.Curves = append(s.Curves, c)
			}
		}
		s.Tables = []grid{sideBySide("Results", runs, []rowSpec[load]{
			{"schedule: messages/s", func(l load) string { return formatPhases(l, func(p inbox.Phase) float64 { return p.PerSecond }) }},
			{"schedule: seconds", func(l load) string { return formatPhases(l, func(p inbox.Phase) float64 { return p.Seconds }) }},
			{"scheduled / sent / accepted / unsent", func(l load) string { return formatInts(l.Target, l.Attempted, l.Accepted, l.Unsent) }},
			{"accepted / completed / effects", func(l load) string { return formatInts(l.Accepted, l.Completed, l.Effects) }},
			{"missing / duplicated effects", func(l load) string { return formatInts(l.Missing, l.Duplicated) }},
			{"injected failures, retried", func(l load) string { return formatInt(l.Retried) }},
			{"accepted messages/s", func(l load) string { return verdict.FormatValue("", l.Accept.RequestsPerSecond) }},
			{"accept p50 / p95 / p99", func(l load) string {
				return formatPercentiles(l.Accept.LatencyMs, "p50", "p95", "p99")
			}},
			{"pool wait p95 / p99", func(l load) string { return formatPercentiles(l.PoolWaitMs, "p95", "p99") }},
			{"seconds with a pool queue", func(l load) string { return formatOptionalInt(l.Peaks.PoolQueueSeconds) }},
			{"peak pool queue", func(l load) string { return formatOptionalInt(l.Peaks.PoolQueue) }},
			{"peak backlog", func(l load) string { return formatInt(l.Peaks.Backlog) }},
			{"backlog at the end of the schedule", func(l load) string { return formatInt(l.Peaks.BacklogAtEnd) }},
			{"recovery time", func(l load) string { return formatMillis(l.RecoveryMs) }},
			{"total time", func(l load) string { return formatMillis(l.Accept.ElapsedMs + l.RecoveryMs) }},
			{"cold tenant: completed, latency p95", func(l load) string { return formatTenant(l.Cold) }},
			{"hot tenant: completed, latency p95", func(l load) string { return formatTenant(l.Hot) }},
			{"unexpected errors", func(l load) string { return formatInt(errorCount(l.Errors)) }},
		})}
		sections = append(sections, s)
	}
	roundRobin, oldestFirst := columnsOf(inbox.Burst), columnsOf(inbox.BurstInOrder)
	if roundRobin != nil && oldestFirst != nil {
		coldP95 := func(l load) float64 { return percentile(l.Cold.CompletionMs, "p95") / 1000 }
		c := costChart{Metric: "completion time of the cold tenant, p95", Hint: "lower is better"}
		for _, run := range roundRobin {
			for _, other := range oldestFirst {
				if other.Name == run.Name {
					a, b := coldP95(run.Of), coldP95(other.Of)
					c.Bars = append(c.Bars, bar{Name: run.Name, Low: a, Mid: a, High: a, Text: verdict.FormatValue("time", a)},
						bar{Name: "oldest first", Light: true, Low: b, Mid: b, High: b, Text: verdict.FormatValue("time", b)})
				}
			}
		}
		if c.scaleToPercent() {
			sections = append(sections, section{
				Title: "Tenant fairness", Picture: "tenants", Costs: []costChart{c},
				Text: []string{"Completion latency of the cold tenant in the two bursts, round-robin and oldest first."},
			})
		}
	}
	return append(sections, storageSection(columns))
}

// pictureName converts the name of a scenario to a file name without an extension.
func pictureName(scenario string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' {
			return r
		}
		return '-'
	}, scenario)
}

// storageSection returns the section that shows how much space is freed by purging the payloads of handled messages,
// and says how to plan disk space.
func storageSection(columns []column[inbox.Sustained]) section {
	sizes := costChart{Metric: "MiB of tables and indexes after the purge", Hint: "light bars: before"}
	// The labels omit the unit, because with it the labels of neighbouring bars would overlap.
	label := func(bytes *int64) string { return strings.TrimSuffix(formatMiB(bytes), " MiB") }
	for _, c := range columns {
		if before, after := c.Of.Storage.Before.TotalBytes, c.Of.Storage.After.TotalBytes; before != nil && after != nil {
			a, b := float64(*after), float64(*before)
			sizes.Bars = append(sizes.Bars, bar{Name: c.Name, Low: a, Mid: a, High: a, Text: label(after)},
				bar{Name: "before", Light: true, Low: b, Mid: b, High: b, Text: label(before)})
		}
	}
	type run = inbox.Sustained
	row := func(name string, size func(inbox.Size) *int64) rowSpec[run] {
		return rowSpec[run]{name, func(r run) string {
			before, after := formatMiB(size(r.Storage.Before)), formatMiB(size(r.Storage.After))
			if after == notAvailable {
				return strings.TrimSuffix(before+" before", notAvailable+" before")
			}
			return strings.TrimSuffix(before, " MiB") + " → " + after
		}}
	}
	s := section{
		Title: "Storage and retention", Picture: "storage",
		Text: []string{
			"A purge deletes payloads and keeps receipts. A redelivered message is still recognised as a duplicate by its identity and fingerprint. " +
				"Receipts and their indexes therefore grow without bound: plan disk space for them.",
			"Later messages reuse the space that a purge frees. Files need not shrink: plain VACUUM returns only empty pages at the end of a table. " +
				"Purge often and in small batches, and monitor tables, indexes and the WAL under your own load. " +
				"These sizes include retries and preloaded receipts, so they do not give a cost per message.",
		},
		Tables: []grid{sideBySide("Storage before → after the purge", columns, []rowSpec[run]{
			{"preloaded receipts, total", func(r run) string { return formatMiB(r.Storage.Seeded.TotalBytes) }},
			{"completed receipts", func(r run) string { return formatInt(r.Storage.CompletedReceipts) }},
			row("payloads", func(s inbox.Size) *int64 { return s.PayloadBytes }),
			row("tables", func(s inbox.Size) *int64 { return s.HeapBytes }),
			row("indexes", func(s inbox.Size) *int64 { return s.IndexBytes }),
			row("total", func(s inbox.Size) *int64 { return s.TotalBytes }),
			row("WAL written", func(s inbox.Size) *int64 { return s.LogBytes }),
			{"purge time", func(r run) string { return formatMillis(r.Storage.PurgeMs) }},
			{"vacuum time", func(r run) string { return formatMillis(r.Storage.VacuumMs) }},
			{"identities and fingerprints kept", func(r run) string { return formatYesNo(r.Storage.ChecksumPreserved) }},
			{"redelivered / recognised as duplicates", func(r run) string { return formatInts(r.Storage.Redelivered, r.Storage.Duplicates) }},
		})},
	}
	if slices.ContainsFunc(columns, func(c column[run]) bool { return c.Of.Metadata.SQLite != "" }) {
		s.Text = append(s.Text, "Sizes on SQLite count the pages in use. Free pages remain in the file.")
	}
	if sizes.scaleToPercent() {
		s.Costs = []costChart{sizes}
	}
	return s
}

// newLoadCurve returns a curve of value(sample) over time, with a line for each run.
func newLoadCurve(title string, runs []column[inbox.Load], value func(inbox.Sample) float64) curve {
	lastSecond, maxValue := 0.0, 0.0
	for _, run := range runs {
		for _, s := range run.Of.Samples {
			lastSecond = max(lastSecond, s.Second)
			if v := value(s); v > maxValue {
				maxValue = v
			}
		}
	}
	c := curve{
		Title: title, First: "0 s", Last: verdict.FormatValue("time", lastSecond),
		metric: title, maxValue: maxValue,
	}
	for i, run := range runs {
		line := curveLine{Name: run.Name, Number: i}
		peak := 0.0
		for _, s := range run.Of.Samples {
			if v := value(s); !math.IsNaN(v) && maxValue*lastSecond > 0 {
				line.Points = append(line.Points, plotter.XY{X: 100 * s.Second / lastSecond, Y: 100 * v / maxValue})
				peak = max(peak, v)
			}
		}
		if line.Points != nil {
			line.End = "at most " + verdict.FormatValue(title, peak)
			c.Lines = append(c.Lines, line)
		}
	}
	return c
}

// newMetadataTable returns a table of the machine, the database and the settings of all runs. Each field of Metadata is
// a row, named by the field's jsonschema tag up to the first comma or semicolon. Adjacent runs with equal metadata
// share a column.
func newMetadataTable[Run, Metadata any](caption string, runs []column[Run], metadata func(Run) Metadata) grid {
	var columns []column[Metadata]
	for _, run := range runs {
		runMetadata := metadata(run.Of)
		if last := len(columns) - 1; last >= 0 && reflect.DeepEqual(columns[last].Of, runMetadata) {
			columns[last].Name += ", " + run.Name
		} else {
			columns = append(columns, column[Metadata]{run.Name, runMetadata})
		}
	}
	var rows []rowSpec[Metadata]
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Metadata]()) {
		if field.Anonymous {
			continue
		}
		name, _, _ := strings.Cut(strings.ReplaceAll(field.Tag.Get("jsonschema"), ";", ","), ",")
		rows = append(rows, rowSpec[Metadata]{name, func(m Metadata) string {
			value := reflect.ValueOf(m).FieldByIndex(field.Index)
			if value.IsZero() && strings.Contains(field.Tag.Get("json"), "omitempty") {
				return notAvailable
			}
			return strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(value), "map["), "]")
		}})
	}
	return sideBySide(caption, columns, rows)
}

func formatInt(n int) string { return verdict.FormatValue("", float64(n)) }

// formatInts joins numbers with slashes, as in "19,199 / 19,199".
func formatInts(all ...int) string {
	var texts []string
	for _, n := range all {
		texts = append(texts, formatInt(n))
	}
	return strings.Join(texts, " / ")
}

// formatPhases joins one value of each phase of l with slashes, as in "80 / 240 / 80".
func formatPhases(l inbox.Load, value func(inbox.Phase) float64) string {
	var texts []string
	for _, p := range l.Phases {
		texts = append(texts, verdict.FormatValue("", value(p)))
	}
	return strings.Join(texts, " / ")
}

func formatOptionalInt(n *int) string {
	if n == nil {
		return notAvailable
	}
	return formatInt(*n)
}

func formatYesNo(ok bool) string {
	if ok {
		return "yes"
	}
	return "NO"
}

func errorCount(e inbox.Errors) (sum int) {
	for _, n := range slices.Concat(slices.Collect(maps.Values(e.Accept)), slices.Collect(maps.Values(e.Worker))) {
		sum += n
	}
	return sum
}

// formatMillis formats a time that is given in milliseconds. It returns n/a for 0.
func formatMillis(ms float64) string {
	if ms == 0 {
		return notAvailable
	}
	return verdict.FormatValue("time", ms/1000)
}

func percentile(latency inbox.Latency, name string) float64 {
	if ms, ok := latency[name]; ok {
		return ms
	}
	return math.NaN()
}

// formatPercentiles joins the named percentiles with slashes, as in "3.48 / 20.6 / 25.9 ms".
func formatPercentiles(latency inbox.Latency, names ...string) string {
	if len(latency) == 0 {
		return notAvailable
	}
	var texts []string
	for _, name := range names {
		texts = append(texts, verdict.FormatValue("time", percentile(latency, name)/1000))
	}
	for i := range len(texts) - 1 {
		if value, unit, ok := strings.Cut(texts[i], " "); ok && strings.HasSuffix(texts[len(texts)-1], " "+unit) {
			texts[i] = value
		}
	}
	return strings.Join(texts, " / ")
}

func formatTenant(t inbox.Tenant) string {
	return formatInt(t.Completed) + ", " + formatPercentiles(t.CompletionMs, "p95")
}

func formatMiB(n *int64) string {
	if n == nil {
		return notAvailable
	}
	return fmt.Sprintf("%.2f MiB", float64(*n)/(1<<20))
}
