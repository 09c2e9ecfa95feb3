package verdict

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/internal/evidence/rule"
)

// Lines of a lock file that are no facts.
const (
	lockHead     = "# Counts and bytes per message by scenario, path, node, site and event. Written by: msgpath lock\n"
	workloadHead = "# workload: "
	tracedHead   = "# Traced: counts are right to a quarter."
	countedHead  = "# counted: "
	unreached    = "unreached "
)

// WriteLock writes the facts of r as a lock file for version control, with one sorted line for each [Place]:
//
//	macro zerocopy B relay.validator decode 1.000 65046.750
//
// This line says that in the scenario macro on the path zerocopy, node B decoded each message once at the site
// relay.validator, on average 65046.75 bytes. Declared sites without events follow. All runs must be valid and
// have the same facts; those of traces and of go test may differ within their tolerance.
func WriteLock(w io.Writer, r Record) error {
	if len(r.Runs) == 0 {
		return errors.New("verdict: write lock: the result has no run: a table needs a row below its header")
	}
	for _, run := range r.Runs {
		if run.Unusable != "" {
			return fmt.Errorf("verdict: write lock: run %d of %s is invalid: %s", run.Number, run.Name(), run.Unusable)
		}
	}
	if r.HasUnits() {
		return writeTraceLock(w, r)
	}
	type placeInRun struct {
		Place
		run int
	}
	facts, happened := make(map[Place]Fact), make(map[placeInRun]bool)
	disagree := func(place Place, run, other int) error {
		return fmt.Errorf("verdict: write lock: runs %d and %d of %s disagree: node %s, site %s, event %s",
			run, other, place.Name(), place.Node, place.Site, place.Event)
	}
	index := r.Index()
	formats := make(map[Series]format.Format)
	for _, run := range r.Runs {
		formats[run.Series] = index.Of(run.Series).formatOf(run)
	}
	countsDiffer := func(f Fact, other float64) bool {
		return rule.CountsDiffer(formats[f.Series], f.Count, other)
	}
	source := r.formatOf(r.Runs[0])
	traced := source.IsTrace()
	rounded := make(map[Series]bool) // has the bytes of go test or a CSV, which differ between runs
	for _, s := range r.Samples {
		if IsExact(s.Metric) {
			rounded[s.Series] = true
		}
	}
	for _, f := range r.Facts {
		if traced { // of whatever messages: their sizes are no fact of the code
			f.Bytes = 0
		}
		first, known := facts[f.Place]
		switch {
		case !known:
			facts[f.Place] = f
		case countsDiffer(f, first.Count) || f.Bytes != first.Bytes && !rounded[f.Series]:
			return disagree(f.Place, first.Run, f.Run)
		default:
			first.Bytes = max(first.Bytes, f.Bytes)
			facts[f.Place] = first
		}
		happened[placeInRun{f.Place, f.Run}] = true
	}
	if len(facts) == 0 {
		return errors.New("verdict: write lock: no run counted anything: " + source.HowToCount())
	}

	var text strings.Builder
	text.WriteString(lockHead + formatLines(index))
	if workload := r.Settings["workload"]; workload != "" {
		text.WriteString(workloadHead + escape.Line(workload) + "\n")
	}
	if traced {
		text.WriteString(tracedHead + "\n")
	}
	text.WriteString(packageLines(r))
	reached := make(map[string]bool)
	if !traced {
		text.WriteString(countedLines(index))
	}
	for _, place := range slices.SortedFunc(maps.Keys(facts), ComparePlaces) {
		f := facts[place]
		for _, run := range index.RunsOf(place.Series) {
			if !happened[placeInRun{place, run.Number}] && countsDiffer(f, 0) {
				return disagree(place, f.Run, run.Number)
			}
		}
		if traced {
			if f.Count = rule.RoundCount(source, f.Count); f.Count == 0 {
				continue
			}
		}
		bytes := exactly(f.Bytes)
		if f.Bytes == 0 {
			bytes = notAvailable
		}
		text.WriteString(strings.Join([]string{lockName(f.Series), f.Node, f.Site, f.Event, exactly(f.Count), bytes}, " ") + "\n")
		reached[place.Site] = true
	}
	for _, site := range r.Sites {
		if !reached[site] {
			text.WriteString(unreached + escape.Line(site) + "\n")
		}
	}
	if _, err := io.WriteString(w, text.String()); err != nil {
		return fmt.Errorf("verdict: write lock: %w", err)
	}
	return nil
}

// countedLines describes the series that facts alone do not: those that count other events than
// CounterEvents, and those whose counts are all 0. To older versions these lines are comments.
func countedLines(index *Index) string {
	var lines []string
	for _, s := range index.Series() {
		of := index.Of(s)
		events := slices.DeleteFunc(slices.Clone(Events), func(event string) bool {
			return !slices.ContainsFunc(of.Runs, func(run Run) bool { return slices.Contains(run.Counted, event) })
		})
		if len(events) > 0 && (len(of.Facts) == 0 || !slices.Equal(events, CounterEvents)) {
			lines = append(lines, fmt.Sprintf("%s%s %s\n", countedHead, lockName(s), strings.Join(events, " ")))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// exactly prints a number with three decimals, and with more where it has more.
func exactly(v float64) string {
	text := strconv.FormatFloat(v, 'f', 3, 64)
	if printed, err := strconv.ParseFloat(text, 64); err != nil || printed != v {
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return text
}

// readLock reads what WriteLock wrote, as one run of each scenario and path.
func readLock(text []byte) (r Record, err error) {
	formats, err := readFormatLines(string(text))
	if err != nil {
		return r, err
	}
	if strings.Contains(string(text), "\n"+traceRunHead) {
		r, err = readTraceLock(text)
	} else {
		r, err = readCountLock(text, formats.usual == format.Trace1)
	}
	formats.apply(r.Runs)
	r.readPackageLines(string(text))
	return r, err
}

// readCountLock reads a lock without steady counts. traced says that its format is that of a trace.
func readCountLock(text []byte, traced bool) (r Record, err error) {
	r.Settings = make(map[string]string)
	runs, nodes := make(map[Series]int), make(map[nodeKey]bool)
	number := 0
	runOf := func(s Series) *Run {
		if _, known := runs[s]; !known {
			counted := CounterEvents
			if traced {
				counted = TraceEvents
			}
			runs[s] = len(r.Runs)
			r.Runs = append(r.Runs, Run{Series: s, Number: 1, Counted: counted, Traced: traced})
		}
		return &r.Runs[runs[s]]
	}
	for line := range strings.Lines(string(text)) {
		number++
		terminated := strings.HasSuffix(line, "\n")
		line = strings.TrimSpace(line)
		if workload, ok := strings.CutPrefix(line, workloadHead); ok {
			r.Settings["workload"] = workload
		}
		if line == tracedHead { // all that says so in the lock of an earlier release
			traced = true
		}
		if rest, ok := strings.CutPrefix(line, countedHead); ok {
			words := strings.Fields(rest)
			if len(words) < 3 || slices.ContainsFunc(words[2:], func(event string) bool { return !slices.Contains(Events, event) }) {
				return r, fmt.Errorf("line %d: want a scenario, a path and events after %q", number, countedHead)
			}
			runOf(lockSeries(words[0], words[1])).Counted = words[2:]
		}
		if site, ok := strings.CutPrefix(line, unreached); ok {
			r.Sites = append(r.Sites, site)
			continue
		}
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		if len(words) != 7 {
			return r, fmt.Errorf("line %d: has %d words, not scenario, path, node, site, event, count and bytes", number, len(words))
		}
		if _, decimals, _ := strings.Cut(words[6], "."); !terminated && len(decimals) < 3 && words[6] != notAvailable {
			return r, fmt.Errorf("line %d: the file ends within a number: regenerate it with msgpath lock", number)
		}
		f := Fact{Place: Place{lockSeries(words[0], words[1]), words[2], words[3], words[4]}, Run: 1}
		for i, value := range []*float64{&f.Count, &f.Bytes} {
			if value == &f.Bytes && words[5+i] == notAvailable {
				continue
			}
			if *value, err = strconv.ParseFloat(words[5+i], 64); err == nil {
				err = checkNumber(f.Event, *value)
			}
			if err != nil {
				return r, fmt.Errorf("line %d: %w", number, err)
			}
		}
		r.Facts, r.Sites = append(r.Facts, f), append(r.Sites, f.Site)
		run := runOf(f.Series)
		if key := (nodeKey{runKey{f.Series, 1}, f.Node}); !nodes[key] {
			nodes[key] = true
			run.Nodes = append(run.Nodes, Node{Name: f.Node, Role: roleOf(f.Series, f.Node)})
		}
	}
	for i, run := range r.Runs {
		if len(run.Nodes) == 0 { // all its counts are 0
			r.Runs[i].Nodes = []Node{{Name: "-"}}
		}
	}
	r.Sites = slices.DeleteFunc(r.Sites, func(site string) bool { return site == "-" })
	if len(r.Sites) == 0 || r.Settings["workload"] == "" && !strings.Contains(string(text), "\n"+unreached) {
		r.Sites = nil // its source did not know which sites the code declares
	}
	slices.Sort(r.Sites)
	r.Sites = slices.Compact(r.Sites)
	return r, nil
}
