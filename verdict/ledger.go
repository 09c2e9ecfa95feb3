package verdict

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// Verbs say what a call site does to a message, and what was done to it, by event.
var Verbs = map[string][2]string{
	"decode": {"decodes", "decoded"}, "hash": {"hashes", "hashed"}, "id_hash": {"computes the gossip id of", "hashed for the gossip id"},
	"encode": {"encodes", "encoded"}, "copy": {"copies", "copied"}, "sign": {"signs", "signed"}, "verify": {"verifies", "verified"},
	"compress": {"compresses", "compressed"}, "decompress": {"decompresses", "decompressed"},
}

// ShortLine returns a source line with the last folder alone, as relay/validate.go:86.
func ShortLine(line string) string { return path.Join(path.Base(path.Dir(line)), path.Base(line)) }

// String returns the function and its line, as "relay.(*Topic).validate (relay/validate.go:86)".
func (c Call) String() string { return fmt.Sprintf("%s (%s)", c.Function, ShortLine(c.Line)) }

// Reason says in plain words why the work could be spared. Findings with the same reason are
// one paragraph, which lists where the work is done.
func (f Finding) Reason() string {
	done, did := Verbs[f.Event][1], Verbs[f.Did][1]
	switch {
	case f.Kind == OneField:
		return "Decoded whole, to read one field: " + f.Field
	case f.Kind == ForHash && f.Did == "verify":
		return fmt.Sprintf("Encoded only to check a signature, in %s", f.Other)
	case f.Kind == ForHash:
		return fmt.Sprintf("Encoded to be %s in %s, and needless unless the bytes are sent or stored too", did, f.Other)
	case f.Kind == Reencoded && f.Did != "encode":
		return fmt.Sprintf("Encoded again, though the bytes were there: %s had %s them", f.Other, did)
	}
	done = strings.ToUpper(done[:1]) + done[1:]
	if f.At == f.Other {
		return done + " more than once by the same line"
	}
	return fmt.Sprintf("%s again, after %s", done, f.Other)
}

// ledger writes traces that stand side by side.
type ledger struct {
	names  []string
	traces []Record
	all    bool // also what is long: every finding, every library, every call chain
	out    strings.Builder
}

// WriteLedger writes traces for a terminal: work that could be spared, then what happens to
// each message and where, then what the traces lack. Several traces stand side by side under
// their names. With all, nothing is left out, and the calls that led to each event follow.
func WriteLedger(w io.Writer, names []string, traces []Record, all bool) error {
	l := ledger{names: names, traces: slices.Clone(traces), all: all}
	for i := range l.traces {
		for j := range l.traces {
			if i != j {
				l.traces[i].AlignSites(&l.traces[j])
			}
		}
	}
	var paths []string // of the series, the messages first
	for i, r := range traces {
		for _, run := range r.Runs {
			if run.Unusable != "" {
				l.out.WriteString(Wrap("", "  ", fmt.Sprintf("%s proves nothing: %s.", cmp.Or(names[i], run.Scenario), run.Unusable)) + "\n")
			} else if !slices.Contains(paths, run.Path) {
				paths = append(paths, run.Path)
			}
		}
	}
	hidden := 0
	for i, path := range paths {
		if i > 0 && !all && !l.tells(path) {
			hidden++
			continue
		}
		if len(traces) == 1 {
			l.out.WriteString(Wrap("", "  ", traces[0].Headline(path)) + "\n")
		}
		if i == 0 {
			l.writeFindings()
		}
		l.writeSeries(path)
	}
	if hidden > 0 {
		fmt.Fprintf(&l.out, "Other kinds of buffers on which no work is repeated: %d. --chains shows them.\n\n", hidden)
	}
	l.writeLimits()
	_, err := io.WriteString(w, l.out.String())
	return err
}

// tells reports whether anything was found about a series.
func (l *ledger) tells(path string) bool {
	return slices.ContainsFunc(l.traces, func(r Record) bool {
		return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Path == path })
	})
}

// shownFindings and shownLibraries are how many lines fit a screen with the rest.
const shownFindings, shownLibraries = 12, 5

// writeFindings writes what could be spared, the most expensive first.
func (l *ledger) writeFindings() {
	type row struct {
		Finding
		bytes, seconds []float64 // of each trace
	}
	var found []row
	for i, r := range l.traces {
		for _, f := range r.Findings {
			at := slices.IndexFunc(found, func(old row) bool { return f.like(old.Finding) && old.bytes[i] == 0 })
			if at < 0 {
				at, found = len(found), append(found, row{f, make([]float64, len(l.traces)), make([]float64, len(l.traces))})
			}
			found[at].bytes[i], found[at].seconds[i] = f.Bytes, f.Seconds
		}
	}
	if len(found) == 0 {
		return
	}
	more := 0
	if !l.all {
		more = max(0, len(found)-shownFindings)
		found = found[:len(found)-more]
	}

	t := groupedTable{head: append([]string{"work to spare", "", ""}, l.names...), words: 3}
	if len(l.traces) == 1 {
		t.head = []string{"work to spare", "", "", "bytes/msg", "time/msg"}
	}
	var reasons []string
	for _, f := range found {
		if !slices.Contains(reasons, f.Reason()) {
			reasons = append(reasons, f.Reason())
		}
	}
	for _, reason := range reasons {
		for _, f := range found {
			if f.Reason() != reason {
				continue
			}
			row := []string{f.At.Function, ShortLine(f.At.Line), f.Often()}
			for i := range l.traces {
				row = append(row, FormatValue("bytes", f.bytes[i]))
			}
			if len(l.traces) == 1 {
				row = append(row, FormatValue(CPUTime, f.seconds[0]))
			}
			t.add(reason, row)
		}
	}
	l.out.WriteString(t.String())
	if more > 0 {
		fmt.Fprintf(&l.out, "  and %d more: --chains shows all\n", more)
	}
	l.out.WriteString("\n")
}

// groupedTable is a table for a terminal with a line above each group of rows.
type groupedTable struct {
	head   []string
	words  int // columns that are aligned left; the first has the name of a function
	rows   [][]string
	groups []string // of each row
}

func (t *groupedTable) add(group string, row []string) {
	t.rows, t.groups = append(t.rows, row), append(t.groups, group)
}

// String shortens the names of functions until the table fits 100 columns.
func (t *groupedTable) String() string {
	var lines []string
	for longest := 60; longest >= 20; longest -= 4 {
		rows := [][]string{t.head}
		for _, row := range t.rows {
			row = slices.Clone(row)
			if name := []rune(row[0]); len(name) > longest {
				row[0] = "…" + string(name[len(name)-longest+1:])
			}
			row[0] = "  " + row[0]
			rows = append(rows, row)
		}
		lines = strings.SplitAfter(strings.TrimSuffix(Table(rows, t.words, false), "\n"), "\n")
		if !slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > 101 }) {
			break
		}
	}
	var out strings.Builder
	for i, line := range lines {
		if i > 0 && (i == 1 || t.groups[i-1] != t.groups[i-2]) {
			out.WriteString(Wrap("", "  ", t.groups[i-1]))
		}
		out.WriteString(line)
	}
	return out.String() + "\n"
}

// like reports whether two traces found the same, though lines may have moved.
func (f Finding) like(g Finding) bool {
	return f.Kind == g.Kind && f.Event == g.Event && f.Codec == g.Codec && f.Field == g.Field &&
		f.At.Function == g.At.Function && f.Other.Function == g.Other.Function
}

// Often says what the numbers of a finding do not: how often it happens, and how sure it is.
func (f Finding) Often() string {
	var notes []string
	if count := math.Round(100*f.Count) / 100; math.Abs(count-1) > 0.05 {
		notes = append(notes, FormatValue("decodes/msg", count)+" times")
	}
	if f.SameGoroutine > 0.5 {
		notes = append(notes, "same goroutine")
	}
	if f.Library {
		notes = append(notes, "in libraries")
	}
	return strings.Join(notes, ", ")
}

// callRow is what happens to each message at one source line.
type callRow struct {
	event, codec   string
	library        bool
	call           Call
	count, seconds []float64
	chains         []Chain
}

// calls returns the rows of a series, with the numbers of each trace. The same call in two
// versions of the code is one row, though its line may have moved.
func (l *ledger) calls(path string) (rows []callRow) {
	type place struct {
		event, codec string
		library      bool
		call         Call
	}
	for i, r := range l.traces {
		runs := 0.0
		for _, run := range r.Runs {
			if run.Path == path && run.Unusable == "" {
				runs++
			}
		}
		at := make(map[place]*callRow)
		var here []*callRow
		for _, c := range r.Chains {
			if c.Path != path {
				continue
			}
			key := place{c.Event, c.Codec, c.Library, Call{c.Site, c.Line}}
			if at[key] == nil {
				at[key] = &callRow{event: c.Event, codec: c.Codec, library: c.Library, call: key.call, count: make([]float64, len(l.traces)), seconds: make([]float64, len(l.traces))}
				here = append(here, at[key])
			}
			at[key].count[i] += c.Count / runs
			at[key].seconds[i] += c.Seconds / runs
			at[key].chains = append(at[key].chains, c)
		}
		slices.SortStableFunc(here, func(a, b *callRow) int { return compareLines(a.call.Line, b.call.Line) })
		for _, row := range here {
			same := func(other callRow) bool {
				return other.event == row.event && other.codec == row.codec && other.library == row.library && other.call.Function == row.call.Function
			}
			old := slices.IndexFunc(rows, func(other callRow) bool { return same(other) && other.count[i] == 0 })
			if old < 0 {
				rows = append(rows, *row)
				continue
			}
			rows[old].count[i], rows[old].seconds[i], rows[old].call.Line = row.count[i], row.seconds[i], row.call.Line
			rows[old].chains = row.chains
		}
	}
	slices.SortStableFunc(rows, func(a, b callRow) int {
		if a.library != b.library {
			return map[bool]int{false: -1, true: 1}[a.library]
		}
		return cmp.Or(cmp.Compare(slices.Index(Events, a.event), slices.Index(Events, b.event)), cmp.Compare(a.codec, b.codec),
			cmp.Compare(math.Round(slices.Max(b.count)), math.Round(slices.Max(a.count))), cmp.Compare(slices.Max(b.seconds), slices.Max(a.seconds)))
	})
	return rows
}

// compareLines orders source lines as they stand in a file.
func compareLines(a, b string) int {
	fileA, lineA, _ := strings.Cut(a, ":")
	fileB, lineB, _ := strings.Cut(b, ":")
	return cmp.Or(cmp.Compare(fileA, fileB), cmp.Compare(len(lineA), len(lineB)), cmp.Compare(lineA, lineB))
}

// writeSeries writes what happens to the messages, or to other buffers, and where.
func (l *ledger) writeSeries(path string) {
	t := groupedTable{head: append([]string{"what happens where", ""}, l.names...), words: 2}
	if len(l.traces) == 1 {
		t.head = []string{"what happens where", "", "events/msg", "time/msg"}
	} else {
		about := "in all"
		if path != Messages {
			about = "other buffers, at " + path
		}
		for _, metric := range slices.Concat([]string{MessageCount, MessageSize}, ExactMetrics()[:len(Events)]) {
			row, happened := []string{metric, ""}, false
			for _, r := range l.traces {
				cell := r.cellOf(path, metric)
				row, happened = append(row, cell), happened || cell != notAvailable && cell != "0"
			}
			if happened {
				t.add(about, row)
			}
		}
	}
	calls, libraries, more := l.calls(path), 0, 0
	for _, c := range calls {
		if slices.Max(c.count) < rare && !l.all {
			continue
		}
		group := strings.TrimSpace(c.event + " " + c.codec)
		if c.library {
			libraries++
			group += ", in libraries"
		}
		if libraries > shownLibraries && !l.all {
			more++
			continue
		}
		row := []string{c.call.Function, ShortLine(c.call.Line)}
		for i := range l.traces {
			cell := "·"
			if c.count[i] > 0 {
				cell = FormatValue("decodes/msg", math.Round(100*c.count[i])/100)
			}
			row = append(row, cell)
		}
		if len(l.traces) == 1 {
			row = append(row, FormatValue(CPUTime, c.seconds[0]))
		}
		t.add(group, row)
	}
	l.out.WriteString(t.String())
	if more > 0 {
		fmt.Fprintf(&l.out, "  and %d more: --chains shows all\n", more)
	}
	l.out.WriteString("\n")
	if !l.all {
		return
	}
	for _, c := range calls {
		for _, chain := range c.chains {
			fmt.Fprintf(&l.out, "%s, %s times:\n", strings.TrimSpace(chain.Event+" "+chain.Codec), FormatValue("decodes/msg", math.Round(100*chain.Count)/100))
			for _, frame := range chain.Frames {
				function, line, _ := strings.Cut(frame, " ")
				fmt.Fprintf(&l.out, "    %s  %s\n", function, line)
			}
		}
	}
	l.out.WriteString("\n")
}

// cellOf prints a metric of the series with a path.
func (r *Record) cellOf(path, metric string) string {
	for _, s := range r.Series() {
		if s.Path == path {
			return r.Index().cell(s, metric, Where{})
		}
	}
	return notAvailable
}

// Headline says what happens to each message of a series: "relay: 2,050 messages of 65.0 kB,
// each decoded 6 times, hashed 5 times and encoded once." It is "" if no run is usable.
func (r *Record) Headline(path string) string {
	i := slices.IndexFunc(r.Runs, func(run Run) bool { return run.Path == path && run.Unusable == "" })
	if i < 0 {
		return ""
	}
	x := r.Index()
	series, what := r.Runs[i].Series, "messages"
	if path != Messages {
		what = "other buffers"
	}
	if r.Runs[i].Messages > 0 {
		what = fmt.Sprintf("%s %s of %s", x.cell(series, MessageCount, Where{}), what, x.cell(series, MessageSize, Where{}))
	}
	if path != Messages {
		what += " at " + path
	}
	var done []string
	for i, event := range Events {
		count := x.cell(series, ExactMetrics()[i], Where{})
		switch count {
		case notAvailable, "0":
			continue
		case "1":
			count = "once"
		case "2":
			count = "twice"
		default:
			count += " times"
		}
		done = append(done, Verbs[event][1]+" "+count)
	}
	text := series.Scenario + ": " + what
	if n := len(done); n > 1 {
		done = []string{strings.Join(done[:n-1], ", ") + " and " + done[n-1]}
	}
	if len(done) > 0 {
		text += ", each " + done[0]
	}
	return text + "."
}

// writeLimits writes what recording cost, and what the traces lack.
func (l *ledger) writeLimits() {
	var notes []string
	for i, r := range l.traces {
		for _, run := range r.Runs {
			if time := r.Sample(run, CPUTime, 0); time > 0 {
				note := fmt.Sprintf("A message took %s of CPU time, %.1f %% of it for recording.", FormatValue(CPUTime, time), 100*r.Sample(run, TraceTime, 0)/time)
				if len(l.traces) > 1 {
					note = l.names[i] + ": " + note
				}
				notes = append(notes, note)
			}
		}
		for _, limit := range r.Limitations {
			if !slices.Contains(notes, limit) {
				notes = append(notes, limit)
			}
		}
	}
	l.out.WriteString(Wrap("", "", strings.Join(notes, " ")))
}
