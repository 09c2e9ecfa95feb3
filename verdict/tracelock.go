package verdict

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
)

// Lines of the lock of a trace that are no facts.
const (
	traceLockHead    = "# Of a trace: the third number is the steady count, which is compared to a tenth.\n"
	traceSettingHead = "# setting: "
	traceRunHead     = "# run: "
)

var sizeMarks = map[string]string{SizeDeclared: "=", SizeFromCopies: "~"}

// writeTraceLock is WriteLock for traces of format 2 and later. Each series has a line with its unit, the
// size of its messages (after = if declared, ~ if only copies show it), its copying stacks and the counted events,
// so that one without events is locked too:
//
//	# run: orders Order iteration 4120 1.00 decode hash encode copy
//	orders Order - orders.handle copy 1.000 4120.000 1.000
//	orders Order - orders.handle alloc 1.000 4864.000 1.000 4864.000
//	orders Order - orders.handle decode 1.000 4120.000 1.000 1.000 0.000
//
// The last number of an allocation is its steady bytes. Another event ends with [Fact.HandWritten] and
// [Fact.Delegated], unless both are 0. The bytes of a stream may be n/a.
func writeTraceLock(w io.Writer, r Record) error {
	var text strings.Builder
	index := r.Index()
	text.WriteString(lockHead + formatLines(index) + traceLockHead)
	for _, name := range []string{SettingMinBytes, SettingEvents, "per"} {
		if value := r.Settings[name]; value != "" {
			text.WriteString(traceSettingHead + name + ": " + escape.Line(value) + "\n")
		}
	}
	text.WriteString(packageLines(r))
	all := r.Series()
	slices.SortFunc(all, func(a, b Series) int { return ComparePlaces(Place{Series: a}, Place{Series: b}) })
	for _, series := range all {
		facts, err := heaviestFacts(index, series)
		if err != nil {
			return fmt.Errorf("verdict: write lock: %w", err)
		}
		run, size := index.RunsOf(series)[0], slices.Max(append(index.Values(series, MessageSize, Where{}), 0))
		fmt.Fprintf(&text, "%s%s %s %s%.0f %.2f %s\n", traceRunHead, lockName(series), run.Unit,
			sizeMarks[run.SizeFrom], size, run.CopyStacks, strings.Join(run.Counted, " "))
		for _, f := range facts {
			kind := event.Of(f.Event)
			if rule.IsNegligible(kind, rule.Amount{Count: f.Count, Bytes: f.Bytes, SteadyBytes: f.SteadyBytes}) {
				continue
			}
			bytes := fmt.Sprintf("%.3f", f.Bytes)
			if f.isUnsized() {
				bytes = notAvailable
			}
			fmt.Fprintf(&text, "%s - %s %s %.3f %s %.3f", lockName(f.Series), f.Site, f.Event, f.Count, bytes, f.Steady)
			if kind == event.Alloc {
				fmt.Fprintf(&text, " %.3f", f.SteadyBytes)
			}
			if f.HandWritten+f.Delegated > 0 {
				fmt.Fprintf(&text, " %.3f %.3f", f.HandWritten, f.Delegated)
			}
			text.WriteString("\n")
		}
	}
	if _, err := io.WriteString(w, text.String()); err != nil {
		return fmt.Errorf("verdict: write lock: %w", err)
	}
	return nil
}

// heaviestFacts returns, for each event, the facts of the run with most bytes. Runs whose steady
// counts differ are not of the same code.
func heaviestFacts(x *Index, series Series) (all []Fact, err error) {
	runs := x.RunsOf(series)
	for _, kind := range event.All() {
		var heaviest []Fact
		most, steady := 0.0, make([]float64, len(runs))
		for j, run := range runs {
			facts, _ := x.FactsBehind(run, kind.CountMetric(), Where{})
			bytes := 0.0
			for _, f := range facts {
				bytes, steady[j] = bytes+f.Bytes, steady[j]+f.Steady
			}
			if !kind.IsCost() && rule.CountsDiffer(x.formatOf(run), steady[j], steady[0]) {
				return nil, fmt.Errorf("runs %d and %d of %s disagree: %.2f and %.2f events %s per message: give traces of the same code", runs[0].Number, run.Number, series.Name(), steady[0], steady[j], kind)
			}
			if bytes > most || heaviest == nil {
				heaviest, most = facts, bytes
			}
		}
		all = append(all, heaviest...)
	}
	slices.SortFunc(all, func(a, b Fact) int { return ComparePlaces(a.Place, b.Place) })
	return all, nil
}

// readTraceLock reads what writeTraceLock wrote.
func readTraceLock(text []byte) (r Record, err error) {
	r.Settings = make(map[string]string)
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		if err := r.readTraceLockLine(strings.TrimSpace(line), strings.HasSuffix(line, "\n")); err != nil {
			return r, fmt.Errorf("line %d: %w: regenerate the file with msgpath lock", number, err)
		}
	}
	return r, nil
}

func (r *Record) readTraceLockLine(line string, terminated bool) (err error) {
	number := func(word string) float64 {
		v, parseErr := strconv.ParseFloat(word, 64)
		if parseErr != nil || checkNumber(CPUTime, v) != nil {
			err = cmp.Or(err, fmt.Errorf("want a count or bytes, not %.40q", word))
		}
		return v
	}
	words := strings.Fields(strings.TrimPrefix(line, traceRunHead))
	isAllocation := len(words) > 4 && event.Of(words[4]) == event.Alloc
	hasParts := len(words) == 10 && !isAllocation
	last := line[strings.LastIndexAny(line, " \t")+1:]
	switch setting, isSetting := strings.CutPrefix(line, traceSettingHead); {
	case isSetting:
		name, value, _ := strings.Cut(setting, ": ")
		r.Settings[name] = value
	case strings.HasPrefix(line, traceRunHead):
		if len(words) < 6 || !slices.Contains([]string{UnitIteration, UnitCall, UnitEstimate}, words[2]) ||
			slices.ContainsFunc(words[5:], func(event string) bool { return !slices.Contains(Events, event) }) {
			return fmt.Errorf("want a scenario, a path, a unit, a size, a number of stacks and events after %q", traceRunHead)
		}
		size, from := words[3], ""
		for source, mark := range sizeMarks {
			if rest, ok := strings.CutPrefix(words[3], mark); ok {
				size, from = rest, source
			}
		}
		run := Run{
			Series: lockSeries(words[0], words[1]), Number: 1, Traced: true, Unit: words[2], Counted: words[5:], Nodes: []Node{{Name: "-"}},
			SizeFrom: from, CopyStacks: number(words[4]),
		}
		r.Runs, r.Samples = append(r.Runs, run), append(r.Samples, Sample{Series: run.Series, Metric: MessageSize, Run: 1, Value: number(size)})
	case line == "" || strings.HasPrefix(line, "#"):
	case isAllocation && len(words) != 9:
		return fmt.Errorf("has %d words, not scenario, path, node, site, event, count, bytes, steady count and steady bytes", len(words))
	case len(words) < 8 || len(words) > 8 && !isAllocation && !hasParts:
		return fmt.Errorf("has %d words, not scenario, path, node, site, event, count, bytes and steady count", len(words))
	case !terminated && !strings.Contains(last[:max(0, len(last)-3)], "."):
		return fmt.Errorf("the file ends within the number %.40q", last)
	default:
		if words[6] == notAvailable {
			words[6] = "0"
		}
		f := Fact{
			Place: Place{lockSeries(words[0], words[1]), words[2], words[3], words[4]}, Run: 1,
			Count: number(words[5]), Bytes: number(words[6]), Steady: number(words[7]),
		}
		if isAllocation {
			f.SteadyBytes = number(words[8])
		}
		if hasParts {
			f.HandWritten, f.Delegated = number(words[8]), number(words[9])
		}
		r.Facts = append(r.Facts, f)
	}
	return err
}
