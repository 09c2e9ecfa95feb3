package verdict

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict/internal/sheet"
)

// retiredColumns followed ours in the CSV that came with schema 2. They are skipped there,
// or every comparison with a newer file would fail for the metrics that vanished.
var retiredColumns = strings.Fields(`cpu_ns_per_msg id_hashes_per_msg id_hashed_MB encodes_per_msg copied_MB alloc_MB
	allocs_per_msg peak_heap_MB latency_p50_ns latency_p99_ns published delivered rejected duplicates dropped verified`)

// csvReader turns the rows of a table into runs.
type csvReader struct {
	*sheet.Table
	notation sheet.Notation
	known    map[string]int // indexes of columns by our names
	unknown  []int
}

// readCSV finds columns by name. Bytes are rounded in a CSV, so they are samples too, as are the
// numbers in unknown columns.
func readCSV(text []byte) (r Record, err error) {
	table, ofHarness := harnessTable(string(text))
	in, err := newCSVReader(table)
	if err != nil {
		return r, err
	}
	rows := make([]row, len(in.Rows))
	for i, source := range in.Rows {
		if rows[i], err = in.identify(source); err == nil {
			err = in.measurements(source, &rows[i])
		}
		if err != nil {
			return r, fmt.Errorf("line %d: %w", source.Line, err)
		}
		r.Settings = map[string]string{"messages": strconv.Itoa(rows[i].messages), "profile": in.cell(source, "payload_profile")}
	}
	// One row's profile must not exempt the bytes of all other rows from comparison.
	if slices.ContainsFunc(in.Rows, func(source sheet.Row) bool { return in.cell(source, "payload_profile") != r.Settings["profile"] }) {
		delete(r.Settings, "profile")
	}
	maps.Copy(r.Settings, in.settings())
	if ofHarness {
		r.Environment = map[string]string{format.HarnessKey: "logos-delivery"}
		if err := applyHarnessLog(string(text), rows); err != nil {
			return r, err
		}
	}
	r.addRows(rows)
	return r, nil
}

// settings returns the settings that the rows name, and none if they disagree.
func (in *csvReader) settings() map[string]string {
	shared := ""
	for _, source := range in.Rows {
		switch cell := in.cell(source, "settings"); {
		case sheet.IsMissing(cell):
		case shared == "":
			shared = cell
		case cell != shared:
			return nil
		}
	}
	return readSettingsCell(shared)
}

func newCSVReader(text string) (*csvReader, error) {
	table, err := sheet.Read(text, columnNames(publishedColumns))
	if err != nil {
		return nil, err
	}
	in := &csvReader{Table: table, known: make(map[string]int)}
	names := columnNames(len(columns))
	retired := !slices.ContainsFunc(retiredColumns, func(name string) bool { return table.Column(name) < 0 })
	if retired {
		names = append(names, retiredColumns...)
	}
	taken := make(map[int]bool)
	for _, name := range names {
		if i := table.Column(name); i >= 0 {
			if taken[i] = true; !retired || !slices.Contains(retiredColumns, name) || name == "verified" {
				in.known[name] = i
			}
		}
	}
	for i, name := range table.Header.Cells {
		if !taken[i] && name != "" {
			in.unknown = append(in.unknown, i)
		}
	}
	numeric := []int{in.known["msgs"]}
	for _, c := range columns {
		if i, ok := in.known[c.name]; ok && c.metric != "" {
			numeric = append(numeric, i)
		}
	}
	in.notation, err = table.Notation(numeric)
	return in, err
}

// cell returns the text in a known column, "" if the table lacks it.
func (in *csvReader) cell(source sheet.Row, column string) string {
	if i, ok := in.known[column]; ok {
		return escape.TrimCell(source.Cells[i])
	}
	return ""
}

func (in *csvReader) positiveInteger(source sheet.Row, column string) (int, error) {
	v, err := in.notation.Parse(in.cell(source, column))
	if err == nil && (v < 1 || v > math.MaxInt32 || v != math.Trunc(v)) {
		err = fmt.Errorf("%q is not a positive integer", in.cell(source, column))
	}
	if err != nil {
		return 0, fmt.Errorf("column %s: %w", column, err)
	}
	return int(v), nil
}

// identify reads which run and role a row is about.
func (in *csvReader) identify(source sheet.Row) (line row, err error) {
	line.format = format.CSV
	line.fileLine = source.Line
	scenario := in.cell(source, "scenario")
	line.Series, line.run = seriesOf(scenario, in.cell(source, "path"))
	line.role = cmp.Or(strings.ToLower(in.cell(source, "role")), RoleAll)
	switch {
	case line.Scenario == "" || noWord(line.Scenario+line.Path):
		return line, fmt.Errorf("scenario %q, path %q: want a scenario, and names without spaces or control characters", scenario, line.Path)
	case line.role != RoleAll && line.role != RolePublisher && line.role != RoleReceiver:
		return line, fmt.Errorf("column role: %q: want all, publisher or receiver", line.role)
	case in.cell(source, "payload_profile") == "" && in.cell(in.Rows[0], "payload_profile") != "":
		return line, fmt.Errorf("%q has no payload_profile: if the row is a total or an average, delete it", scenario)
	}
	if strings.EqualFold(in.cell(source, "verified"), "false") {
		line.unusable = "its messages were not verified"
	}
	if scenario == line.Scenario && in.cell(source, "run") != "" {
		if line.run, err = in.positiveInteger(source, "run"); err != nil {
			return line, err
		}
	}
	line.messages, err = in.positiveInteger(source, "msgs")
	return line, err
}

// measurements adds the counts and samples of a row.
func (in *csvReader) measurements(source sheet.Row, line *row) error {
	var samples []Sample
	for _, c := range columns {
		cell := in.cell(source, c.name)
		if c.metric == "" || c.metric == Rate || sheet.IsMissing(cell) {
			continue
		}
		v, err := in.notation.Parse(cell)
		if err = cmp.Or(err, checkNumber(c.metric, v)); err != nil {
			return fmt.Errorf("column %s: %w", c.name, err)
		}
		v /= c.factor
		if c.factor == perMegabyte {
			v = math.Round(v) // bytes are whole, and the division is not exact
		}
		if c.total {
			v /= float64(line.messages)
		}
		if kind := event.CountedBy(c.metric); kind.IsKnown() {
			line.count(kind, v)
		} else {
			name, at := cutPercentile(c.metric)
			samples = append(samples, Sample{Metric: name, At: at, Value: v})
		}
	}
	for _, s := range samples {
		line.takeBytes(s)
	}
	if line.role == RoleAll {
		line.samples = samples
	}
	for _, i := range in.unknown {
		metric := strings.Join(strings.Fields(strings.ToLower(escape.TrimCell(in.Header.Cells[i]))), "_")
		v, err := in.notation.Parse(source.Cells[i])
		if errors.Is(err, sheet.ErrNotNumber) || checkNumber(metric, v) != nil || line.role != RoleAll {
			continue // a remark or an identifier; and samples are of the whole process
		} else if err != nil {
			return fmt.Errorf("column %q: %w", metric, err)
		}
		line.samples = append(line.samples, Sample{Metric: metric, Value: v})
	}
	return nil
}

var runSuffixes = regexp.MustCompile(`(?s)^(.*?)(_filter\d+)?(?:_run(\d+))?$`)

// seriesOf takes the number of the run out of a name of the published baseline, as
// "micro_run2", and the light peers out of a name of schema 2, as "macro_filter5".
func seriesOf(scenario, path string) (Series, int) {
	m := runSuffixes.FindStringSubmatch(scenario)
	run, err := strconv.Atoi(m[3])
	if err != nil {
		run = 1
	}
	if m[2] != "" {
		path += LightSuffix
	}
	return Series{m[1], path}, run
}
