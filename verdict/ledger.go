package verdict

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/event"
)

// ShortLine shortens a source position to its last directory, file and line, such as relay/validate.go:86. It
// skips a directory that is a major version, such as v2.
func ShortLine(line string) string {
	dir := path.Dir(line)
	if majorVersion.MatchString(dir) {
		dir = path.Dir(dir)
	}
	return path.Join(path.Base(dir), path.Base(line))
}

var majorVersion = regexp.MustCompile(`/v\d+$`)

// String returns the function and its line, as "relay.(*Topic).validate (relay/validate.go:86)".
func (c Call) String() string { return fmt.Sprintf("%s (%s)", c.Function, ShortLine(c.Line)) }

// Reason explains why the work is redundant. Reports group findings with the same reason under it.
func (f Finding) Reason() string {
	earlier := event.Of(f.Did)
	done := event.Of(f.Event).Participle()
	did := earlier.Participle()
	switch {
	case f.Kind == OneField:
		return "Decoded whole, to read one field: " + f.Field
	case f.Kind == ForHash && earlier == event.Verify:
		return fmt.Sprintf("Encoded only to check a signature, in %s", f.Other)
	case f.Kind == ForHash:
		return fmt.Sprintf("Encoded to be %s in %s, and needless unless the bytes are sent or stored too", did, f.Other)
	case f.Kind == Reencoded && earlier != event.Encode:
		return fmt.Sprintf("Encoded again, though the bytes were there: %s had %s them", f.Other, did)
	}
	done = strings.ToUpper(done[:1]) + done[1:]
	if f.At == f.Other {
		return done + " more than once by the same line"
	}
	return fmt.Sprintf("%s again, after %s", done, f.Other)
}

// hasCodecs reports whether the ledger groups an event by codec. The Codec of any other says how it came about.
func hasCodecs(kind event.Kind) bool { return kind != event.Copy && !kind.IsCost() }

// ledger writes traces that stand side by side.
type ledger struct {
	names  []string
	traces []Record
	all    bool // also what is long: every finding, every library, every call chain
	out    strings.Builder
}

// WriteLedger writes the text report of traces: the redundant work, the events per message by call site, and
// what the traces do not cover. Several traces are shown side by side under their names. If all is true, no
// call site is left out, and the call stacks follow.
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
				l.out.WriteString(Wrap("", "  ", fmt.Sprintf("Invalid run, %s: %s.", strings.TrimPrefix(names[i]+", "+run.Name(), ", "), run.Unusable)) + "\n")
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
		for _, part := range SplitByPackage(l.traces, path) {
			one := ledger{names: names, traces: part, all: all}
			one.writePath(path)
			l.out.WriteString(one.out.String())
		}
	}
	if hidden > 0 {
		fmt.Fprintf(&l.out, "Other kinds of buffers on which no work is repeated: %d. --chains shows them.\n\n", hidden)
	}
	l.writeLimits()
	_, err := io.WriteString(w, l.out.String())
	return err
}

// writePath writes everything about one series.
func (l *ledger) writePath(path string) {
	for i, r := range l.traces {
		if headline := r.Headline(path); len(l.traces) == 1 {
			l.out.WriteString(Wrap("", "  ", headline) + "\n")
		} else if headline != "" {
			l.out.WriteString(Wrap("", "  ", "["+l.names[i]+"] "+headline))
		}
	}
	if len(l.traces) > 1 {
		l.out.WriteString("\n")
	}
	l.writeFindings(path)
	l.writeSeries(path)
	if len(l.traces) == 1 {
		l.writeStartup(path)
	}
}

// tells reports whether a series is worth showing. The other buffers of format 1 need a finding.
func (l *ledger) tells(path string) bool {
	return slices.ContainsFunc(l.traces, func(r Record) bool {
		return r.HasUnits() || slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Path == path })
	})
}

// shownFindings and shownMinor are how many lines fit a screen with the rest: of findings, and
// each of own copies, of own allocations, and of allocations and other events in libraries.
const shownFindings, shownMinor = 12, 10

// rare is the number of events per message below which a call site is hidden.
const rare = 0.1

// writeFindings writes the redundant work of a series, the most expensive first.
func (l *ledger) writeFindings(path string) {
	type row struct {
		Finding
		bytes, seconds []float64 // of each trace
	}
	var found []row
	accepted := make(map[string]bool)
	for i, r := range l.traces {
		runs := r.validRunsWithPath(path)
		for _, f := range r.Findings {
			if f.Path != path || len(runs) == 0 || f.Run != runs[0].Number { // other runs have the same
				continue
			}
			if f.Accepted && !l.all {
				accepted[f.ID] = true
				continue
			}
			at := slices.IndexFunc(found, func(old row) bool { return f.like(old.Finding) && old.bytes[i] == 0 })
			if at < 0 {
				at, found = len(found), append(found, row{f, make([]float64, len(l.traces)), make([]float64, len(l.traces))})
			}
			found[at].bytes[i], found[at].seconds[i] = f.Bytes, f.Seconds
		}
	}
	more := 0
	if !l.all {
		more = max(0, len(found)-shownFindings)
		found = found[:len(found)-more]
	}

	t := groupedTable{head: append([]string{"redundant work, " + l.unit(path), "", ""}, l.names...), textColumns: 3}
	if len(l.traces) == 1 {
		t.head = []string{"redundant work, " + l.unit(path), "", "", "bytes", "time"}
	}
	var reasons, ids []string
	for _, f := range found {
		if !slices.Contains(reasons, f.Reason()) {
			reasons = append(reasons, f.Reason())
		}
		if !slices.Contains(ids, f.ID) && !f.Accepted && f.ID != "" && f.bytes[len(l.traces)-1] > 0 {
			ids = append(ids, f.ID)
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
	if len(found) > 0 {
		l.out.WriteString(t.String())
	}
	if more > 0 {
		fmt.Fprintf(&l.out, "  and %d more: --chains shows all\n", more)
	}
	if len(ids) > 0 {
		l.out.WriteString("If that is intended, list it under accept in msgpath-trace.yaml:\n")
	}
	for _, id := range ids {
		fmt.Fprintf(&l.out, "  - finding: %s\n", escape.Line(id))
	}
	if len(accepted) > 0 {
		fmt.Fprintf(&l.out, "Accepted findings: %d. --chains shows them.\n", len(accepted))
	}
	if len(found)+len(accepted) > 0 {
		l.out.WriteString("\n")
	}
}

// like reports whether two traces found the same, though lines may have moved.
func (f Finding) like(g Finding) bool {
	return f.Kind == g.Kind && f.Event == g.Event && f.Codec == g.Codec && f.Field == g.Field &&
		f.At.Function == g.At.Function && f.Other.Function == g.Other.Function
}

// Often returns the qualifiers that a report prints beside a finding, such as "2 times, same goroutine". It
// returns "" if there are none.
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
	if f.Accepted {
		notes = append(notes, "accepted")
	}
	return strings.Join(notes, ", ")
}

// writeSeries writes what happens to the messages, or to other buffers, and where.
func (l *ledger) writeSeries(series string) {
	t := groupedTable{head: append([]string{"call site, " + l.unit(series), "", "via"}, l.names...), textColumns: 3}
	if len(l.traces) == 1 {
		t.head = []string{"call site, " + l.unit(series), "", "via", "events", "bytes", "time"}
	} else {
		l.addTotals(&t, series)
	}
	sites, hidden := l.shownSites(series)
	for _, c := range sites {
		group, note := strings.TrimSpace(c.Event+" "+c.Codec), ""
		if !hasCodecs(event.Of(c.Event)) {
			group, note = c.Event, c.Codec
		}
		if c.Library {
			group += ", in libraries"
		}
		if c.Caller.Line != "" {
			note = strings.TrimPrefix(note+", "+path.Base(c.Caller.Line), ", ")
		}
		row := []string{c.Function, ShortLine(c.Line), note}
		for i := range l.traces {
			count, bytes := FormatValue("decodes/msg", math.Round(100*c.Count[i])/100), FormatValue("bytes", c.Bytes[i])
			if slices.ContainsFunc(c.Chains[i], Chain.isUnsized) {
				bytes = notAvailable
			}
			switch {
			case len(l.traces) == 1 && c.Seconds[0] == 0:
				row = append(row, count, bytes, "")
			case len(l.traces) == 1:
				row = append(row, count, bytes, FormatValue(CPUTime, c.Seconds[0]))
			case c.Count[i] == 0:
				row = append(row, "·")
			default:
				row = append(row, count+" ("+bytes+")")
			}
		}
		t.add(group, row)
	}
	if len(t.rows) > 0 {
		l.out.WriteString(t.String())
	}
	if hidden > 0 {
		fmt.Fprintf(&l.out, "  and %d more: --chains shows all\n", hidden)
	}
	l.out.WriteString("\n")
	if l.all {
		for _, c := range sites {
			for i, chains := range c.Chains {
				l.writeChains(chains, 1, map[bool]string{true: " in " + l.names[i]}[len(l.traces) > 1])
			}
		}
		l.out.WriteString("\n")
	}
}

// unit says what the figures of a series are.
func (l *ledger) unit(path string) string {
	if runs := l.traces[0].validRunsWithPath(path); len(runs) > 0 && runs[0].Unit == UnitEstimate {
		return "in total"
	}
	return "per message"
}

// addTotals adds the sums over all call sites of each trace.
func (l *ledger) addTotals(t *groupedTable, path string) {
	const leastShown = 0.005 // anything less is printed as 0
	for _, kind := range event.All() {
		row := []string{kind.CountMetric(), "", ""}
		happened := false
		for _, r := range l.traces {
			runs := r.validRunsWithPath(path)
			if len(runs) == 0 || !kind.In(runs[0].Counted) || runs[0].Unit == UnitEstimate && runs[0].Estimated == 0 {
				row = append(row, notAvailable)
				continue
			}
			count := Median(r.Values(runs[0].Series, kind.CountMetric(), Where{}))
			bytes := Median(r.Values(runs[0].Series, kind.BytesMetric(), Where{}))
			cell := FormatValue(kind.CountMetric(), math.Round(100*count)/100) + " (" + FormatValue("bytes", bytes) + ")"
			if runs[0].Unit == UnitEstimate {
				cell = "estimate: " + cell
			}
			row = append(row, cell)
			happened = happened || count >= leastShown
		}
		if happened {
			t.add("in all", row)
		}
	}
}

// shownSites returns the call sites that fit a screen, by event, and the number of the others.
func (l *ledger) shownSites(path string) (sites []CallSite, hidden int) {
	sites = CallSites(l.traces, path)
	if !l.all {
		least, shown := rare, make(map[[2]bool]int)
		if runs := l.traces[0].validRunsWithPath(path); len(runs) > 0 {
			least *= float64(max(runs[0].Estimated, 1))
		}
		all := sites
		sites = nil
		for _, c := range all {
			small := slices.Max(c.Count) < least && slices.Max(c.Bytes) < slices.Max(all[0].Bytes)/100
			kind := event.Of(c.Event)
			minor := c.Library || kind == event.Copy || kind == event.Alloc
			group := [2]bool{c.Library, kind == event.Alloc}
			if small || minor && shown[group] >= shownMinor {
				hidden++
				continue
			}
			if sites = append(sites, c); minor {
				shown[group]++
			}
		}
	}
	order := func(c CallSite) string {
		if !hasCodecs(event.Of(c.Event)) {
			c.Codec = ""
		}
		return fmt.Sprintf("%t %t %02d %s", event.Of(c.Event).IsCost(), c.Library, slices.Index(Events, c.Event), c.Codec)
	}
	slices.SortStableFunc(sites, func(a, b CallSite) int { return cmp.Compare(order(a), order(b)) })
	return sites, hidden
}

// writeChains writes call stacks with their counts times a factor.
func (l *ledger) writeChains(chains []Chain, factor float64, when string) {
	for _, c := range chains {
		fmt.Fprintf(&l.out, "%s, %s, %s%s:\n", strings.TrimSpace(c.Event+" "+c.Codec), formatCount(math.Round(1000*factor*c.Count)/1000, "event", "events"), FormatValue("bytes", factor*c.shownBytes()), when)
		for _, frame := range c.Frames {
			function, line, _ := strings.Cut(frame, " ")
			fmt.Fprintf(&l.out, "    %s  %s\n", function, line)
		}
	}
}

// writeStartup says how much work of a single trace is in no figure per message.
func (l *ledger) writeStartup(path string) {
	run := l.traces[0].validRunsWithPath(path)[0]
	chains := slices.DeleteFunc(slices.Clone(l.traces[0].Startup), func(c Chain) bool {
		return c.Series != run.Series || c.Run != run.Number || event.Of(c.Event).IsCost() && !l.all
	})
	count, bytes, messages := 0.0, 0.0, float64(run.Messages)
	for _, c := range chains {
		count, bytes = count+c.Count*messages, bytes+c.shownBytes()*messages
	}
	if count == 0 {
		return
	}
	fmt.Fprintf(&l.out, "Start-up work, not counted above: %s of %s in total.\n", formatCount(math.Round(count), "event", "events"), FormatValue("bytes", bytes))
	if l.all {
		l.writeChains(chains, messages, " at start-up")
	}
	l.out.WriteString("\n")
}

// writeLimits writes what the traces lack, and what recording cost where that is known.
func (l *ledger) writeLimits() {
	var notes []string
	for i, r := range l.traces {
		for _, run := range r.Runs {
			if time, recording := r.Sample(run, CPUTime, 0), r.Sample(run, TraceTime, 0); time > 0 && recording > 0 {
				note := fmt.Sprintf("A message took %s of CPU time, %.1f %% of it for recording.", FormatValue(CPUTime, time), 100*recording/time)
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
	for _, note := range notes {
		// A flag to copy stays on one line.
		text, flags, _ := strings.Cut(note, " --event ")
		l.out.WriteString(Wrap("", "  ", text))
		for flag := range strings.SplitSeq(flags, " --event ") {
			if flag != "" {
				l.out.WriteString("  --event " + escape.Line(flag) + "\n")
			}
		}
	}
}
