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

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/text/escape"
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

// Reason explains why the work is redundant. Reports use it as the heading above all findings with that reason.
func (f Finding) Reason() string {
	otherEvent := event.Of(f.Did)
	participle := event.Of(f.Event).Participle()
	otherParticiple := otherEvent.Participle()
	switch {
	case f.Kind == OneField:
		return "Decoded whole, to read one field: " + f.Field
	case f.Kind == ForHash && otherEvent == event.Verify:
		return fmt.Sprintf("Encoded only to check a signature, in %s", f.Other)
	case f.Kind == ForHash:
		return fmt.Sprintf("Encoded to be %s in %s, and needless unless the bytes are sent or stored too",
			otherParticiple, f.Other)
	case f.Kind == Reencoded && otherEvent != event.Encode:
		return fmt.Sprintf("Encoded again, though the bytes were there: %s had %s them", f.Other, otherParticiple)
	}
	participle = strings.ToUpper(participle[:1]) + participle[1:]
	if f.At == f.Other {
		return participle + " more than once by the same line"
	}
	return fmt.Sprintf("%s again, after %s", participle, f.Other)
}

// isGroupedByCodec reports whether the report groups the call sites of an event by codec. It does not for copies,
// allocations and system calls, whose Codec field is not a codec but says how the event came about, such as "growth".
func isGroupedByCodec(kind event.Kind) bool { return kind != event.Copy && !kind.IsCost() }

// ledger builds the text report of one trace, or of several side by side. See [WriteLedger]. A parameter of its methods
// that is called path is a Series.Path, and selects the series to report on.
type ledger struct {
	names   []string // names[i] labels traces[i]
	traces  []Record
	showAll bool // show every finding, call site and call stack, however long the report becomes
	out     strings.Builder
}

// WriteLedger writes the text report of traces: the redundant work, the events per message by call site, and
// what the traces do not cover. Several traces are shown side by side under their names. If all is true, no
// call site is left out, and the call stacks follow.
func WriteLedger(w io.Writer, names []string, traces []Record, all bool) error {
	l := ledger{names: names, traces: slices.Clone(traces), showAll: all}
	for i := range l.traces {
		for j := range l.traces {
			if i != j {
				l.traces[i].AlignSites(&l.traces[j])
			}
		}
	}
	var paths []string // the distinct paths of the valid runs; in a trace of format 1, Messages is the first
	for i, r := range traces {
		for _, run := range r.Runs {
			if run.Unusable != "" {
				l.out.WriteString(Wrap("", "  ", fmt.Sprintf("Invalid run, %s: %s.", strings.TrimPrefix(names[i]+", "+run.Name(), ", "), run.Unusable)) + "\n")
			} else if !slices.Contains(paths, run.Path) {
				paths = append(paths, run.Path)
			}
		}
	}
	hiddenPaths := 0
	for i, path := range paths {
		if i > 0 && !all && !l.isShownByDefault(path) {
			hiddenPaths++
			continue
		}
		for _, part := range SplitByPackage(l.traces, path) {
			partLedger := ledger{names: names, traces: part, showAll: all}
			partLedger.writePath(path)
			l.out.WriteString(partLedger.out.String())
		}
	}
	if hiddenPaths > 0 {
		fmt.Fprintf(&l.out, "Other kinds of buffers on which no work is repeated: %d. --chains shows them.\n\n", hiddenPaths)
	}
	l.writeLimitations()
	_, err := io.WriteString(w, l.out.String())
	return err
}

// writePath writes the headline, findings and call sites of the series with the given path. For a single trace it
// also writes the start-up work.
func (l *ledger) writePath(path string) {
	for i, r := range l.traces {
		headline := r.Headline(path)
		if len(l.traces) == 1 {
			l.out.WriteString(Wrap("", "  ", headline) + "\n")
		} else if headline != "" {
			l.out.WriteString(Wrap("", "  ", "["+l.names[i]+"] "+headline))
		}
	}
	if len(l.traces) > 1 {
		l.out.WriteString("\n")
	}
	l.writeFindings(path)
	l.writeCallSites(path)
	if len(l.traces) == 1 {
		l.writeStartup(path)
	}
}

// isShownByDefault reports whether the series with the given path is shown even without showAll. In a trace of format
// 1, the series after the first describe buffers other than the messages, and are shown only if they have a finding.
func (l *ledger) isShownByDefault(path string) bool {
	return slices.ContainsFunc(l.traces, func(r Record) bool {
		return r.HasUnits() || slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Path == path })
	})
}

// These limits make a report fit on one screen. maxShownMinorSites applies separately to each of four groups of less
// important call sites: the program's own copies, its own allocations, allocations in libraries, and other events in
// libraries.
const (
	maxShownFindings   = 12
	maxShownMinorSites = 10
)

// minCountPerMessage is the number of events per message below which a call site or a caller counts as rare. The report
// hides a rare call site if it also has under 1 % of the bytes of the largest site. forksOf ignores rare callers.
const minCountPerMessage = 0.1

// writeFindings writes the redundant work of a series, the most expensive first.
func (l *ledger) writeFindings(path string) {
	type row struct {
		Finding
		bytes, seconds []float64 // one element for each trace
	}
	var found []row
	acceptedIDs := make(map[string]bool)
	for i, r := range l.traces {
		runs := r.validRunsWithPath(path)
		for _, f := range r.Findings {
			if f.Path != path || len(runs) == 0 || f.Run != runs[0].Number { // the other runs have the same findings
				continue
			}
			if f.Accepted && !l.showAll {
				acceptedIDs[f.ID] = true
				continue
			}
			rowIndex := slices.IndexFunc(found, func(old row) bool {
				return f.matches(old.Finding) && old.bytes[i] == 0
			})
			if rowIndex < 0 {
				rowIndex = len(found)
				found = append(found, row{f, make([]float64, len(l.traces)), make([]float64, len(l.traces))})
			}
			found[rowIndex].bytes[i], found[rowIndex].seconds[i] = f.Bytes, f.Seconds
		}
	}
	omitted := 0
	if !l.showAll {
		omitted = max(0, len(found)-maxShownFindings)
		found = found[:len(found)-omitted]
	}

	t := groupedTable{head: append([]string{"redundant work, " + l.unitLabel(path), "", ""}, l.names...), textColumns: 3}
	if len(l.traces) == 1 {
		t.head = []string{"redundant work, " + l.unitLabel(path), "", "", "bytes", "time"}
	}
	var reasons, unacceptedIDs []string
	for _, f := range found {
		if !slices.Contains(reasons, f.Reason()) {
			reasons = append(reasons, f.Reason())
		}
		if !slices.Contains(unacceptedIDs, f.ID) && !f.Accepted && f.ID != "" && f.bytes[len(l.traces)-1] > 0 {
			unacceptedIDs = append(unacceptedIDs, f.ID)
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
	if omitted > 0 {
		fmt.Fprintf(&l.out, "  and %d more: --chains shows all\n", omitted)
	}
	if len(unacceptedIDs) > 0 {
		l.out.WriteString("If that is intended, list it under accept in msgpath-trace.yaml:\n")
	}
	for _, id := range unacceptedIDs {
		fmt.Fprintf(&l.out, "  - finding: %s\n", escape.Line(id))
	}
	if len(acceptedIDs) > 0 {
		fmt.Fprintf(&l.out, "Accepted findings: %d. --chains shows them.\n", len(acceptedIDs))
	}
	if len(found)+len(acceptedIDs) > 0 {
		l.out.WriteString("\n")
	}
}

// matches reports whether f and g, from two traces, are the same finding. It ignores lines, which may have moved.
func (f Finding) matches(g Finding) bool {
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

// writeCallSites writes the table of events by call site. With showAll, the call stacks follow the table.
func (l *ledger) writeCallSites(seriesPath string) {
	t := groupedTable{
		head:        append([]string{"call site, " + l.unitLabel(seriesPath), "", "via"}, l.names...),
		textColumns: 3,
	}
	if len(l.traces) == 1 {
		t.head = []string{"call site, " + l.unitLabel(seriesPath), "", "via", "events", "bytes", "time"}
	} else {
		l.addTotals(&t, seriesPath)
	}
	sites, hidden := l.shownSites(seriesPath)
	for _, c := range sites {
		group := strings.TrimSpace(c.Event + " " + c.Codec)
		note := ""
		if !isGroupedByCodec(event.Of(c.Event)) {
			group = c.Event
			note = c.Codec
		}
		if c.Library {
			group += ", in libraries"
		}
		if c.Caller.Line != "" {
			note = strings.TrimPrefix(note+", "+path.Base(c.Caller.Line), ", ")
		}
		row := []string{c.Function, ShortLine(c.Line), note}
		for i := range l.traces {
			count := FormatValue("decodes/msg", math.Round(100*c.Count[i])/100)
			bytes := FormatValue("bytes", c.Bytes[i])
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
	if l.showAll {
		for _, c := range sites {
			for i, chains := range c.Chains {
				l.writeChains(chains, 1, map[bool]string{true: " in " + l.names[i]}[len(l.traces) > 1])
			}
		}
		l.out.WriteString("\n")
	}
}

// unitLabel returns the words for a table header that say whether the figures of a series are totals or per message.
func (l *ledger) unitLabel(path string) string {
	if runs := l.traces[0].validRunsWithPath(path); len(runs) > 0 && runs[0].Unit == UnitEstimate {
		return "in total"
	}
	return "per message"
}

// addTotals adds a row to t for each event that happened, with each trace's sum over all call sites.
func (l *ledger) addTotals(t *groupedTable, path string) {
	const minShownCount = 0.005 // anything less is printed as 0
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
			happened = happened || count >= minShownCount
		}
		if happened {
			t.add("in all", row)
		}
	}
}

// shownSites returns the call sites to show, sorted into the table's groups, and the number of hidden sites.
func (l *ledger) shownSites(path string) (sites []CallSite, hidden int) {
	sites = CallSites(l.traces, path)
	if !l.showAll {
		minCount := minCountPerMessage
		shownMinorSites := make(map[[2]bool]int)
		if runs := l.traces[0].validRunsWithPath(path); len(runs) > 0 {
			minCount *= float64(max(runs[0].Estimated, 1))
		}
		all := sites
		sites = nil
		for _, c := range all {
			isSmall := slices.Max(c.Count) < minCount && slices.Max(c.Bytes) < slices.Max(all[0].Bytes)/100
			kind := event.Of(c.Event)
			isMinor := c.Library || kind == event.Copy || kind == event.Alloc
			group := [2]bool{c.Library, kind == event.Alloc}
			if isSmall || isMinor && shownMinorSites[group] >= maxShownMinorSites {
				hidden++
				continue
			}
			sites = append(sites, c)
			if isMinor {
				shownMinorSites[group]++
			}
		}
	}
	sortKey := func(c CallSite) string {
		if !isGroupedByCodec(event.Of(c.Event)) {
			c.Codec = ""
		}
		return fmt.Sprintf("%t %t %02d %s", event.Of(c.Event).IsCost(), c.Library, slices.Index(Events, c.Event), c.Codec)
	}
	slices.SortStableFunc(sites, func(a, b CallSite) int { return cmp.Compare(sortKey(a), sortKey(b)) })
	return sites, hidden
}

// writeChains writes each call stack under a heading with its count and bytes, both multiplied by factor. suffix is
// appended to the heading.
func (l *ledger) writeChains(chains []Chain, factor float64, suffix string) {
	for _, c := range chains {
		fmt.Fprintf(&l.out, "%s, %s, %s%s:\n", strings.TrimSpace(c.Event+" "+c.Codec), formatCount(math.Round(1000*factor*c.Count)/1000, "event", "events"), FormatValue("bytes", factor*c.shownBytes()), suffix)
		for _, frame := range c.Frames {
			function, line, _ := strings.Cut(frame, " ")
			fmt.Fprintf(&l.out, "    %s  %s\n", function, line)
		}
	}
}

// writeStartup writes the total start-up work, which the figures per message do not include. l must have exactly one
// trace.
func (l *ledger) writeStartup(path string) {
	run := l.traces[0].validRunsWithPath(path)[0]
	chains := slices.DeleteFunc(slices.Clone(l.traces[0].Startup), func(c Chain) bool {
		return c.Series != run.Series || c.Run != run.Number || event.Of(c.Event).IsCost() && !l.showAll
	})
	count, bytes := 0.0, 0.0
	messages := float64(run.Messages)
	for _, c := range chains {
		count += c.Count * messages
		bytes += c.shownBytes() * messages
	}
	if count == 0 {
		return
	}
	fmt.Fprintf(&l.out, "Start-up work, not counted above: %s of %s in total.\n", formatCount(math.Round(count), "event", "events"), FormatValue("bytes", bytes))
	if l.showAll {
		l.writeChains(chains, messages, " at start-up")
	}
	l.out.WriteString("\n")
}

// writeLimitations writes what the traces do not cover, and the CPU time that recording took, if that is known.
func (l *ledger) writeLimitations() {
	var notes []string
	for i, r := range l.traces {
		for _, run := range r.Runs {
			cpuTime := r.Sample(run, CPUTime, 0)
			recording := r.Sample(run, TraceTime, 0)
			if cpuTime > 0 && recording > 0 {
				note := fmt.Sprintf("A message took %s of CPU time, %.1f %% of it for recording.", FormatValue(CPUTime, cpuTime), 100*recording/cpuTime)
				if len(l.traces) > 1 {
					note = l.names[i] + ": " + note
				}
				notes = append(notes, note)
			}
		}
		for _, limitation := range r.Limitations {
			if !slices.Contains(notes, limitation) {
				notes = append(notes, limitation)
			}
		}
	}
	for _, note := range notes {
		// Print each --event flag unwrapped on a line of its own, so that the user can copy it.
		text, flags, _ := strings.Cut(note, " --event ")
		l.out.WriteString(Wrap("", "  ", text))
		for flag := range strings.SplitSeq(flags, " --event ") {
			if flag != "" {
				l.out.WriteString("  --event " + escape.Line(flag) + "\n")
			}
		}
	}
}
