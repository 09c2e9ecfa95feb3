package report

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// record returns two runs each of the paths baseline and zerocopy. With extraHash, zerocopy hashes once more.
func record(extraHash bool) verdict.Record {
	r := verdict.Record{
		MeasuredAt:  time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Environment: map[string]string{"commit": "0123456789abcdef", "cpu": "Example", "cores": "2", "load": "3.5", "command": "msgpath bench all"},
		Settings:    map[string]string{"workload": "seed 42"},
		Limitations: []string{"Both nodes share one machine."},
	}
	for i, path := range []string{"baseline", "zerocopy"} {
		series := verdict.Series{Scenario: "macro", Path: path}
		place := func(node, site, event string) verdict.Place {
			return verdict.Place{Series: series, Node: node, Site: site, Event: event}
		}
		places := []verdict.Place{place("A", "relay.publish", "hash"), place("B", "relay.validator", "decode"), place("B", "relay.envelope", "hash")}
		if path == "baseline" {
			places = append(places, place("B", "relay.handler", "decode"), place("B", "relay.handler", "copy"))
		}
		if extraHash && path == "zerocopy" {
			places = append(places, place("B", "archive.archive", "hash"))
			r.Lines = []verdict.Line{{Place: places[len(places)-1], At: []string{"archive/archive.go:164"}}}
		}
		for number := 1; number <= 2; number++ {
			r.Runs = append(r.Runs, verdict.Run{
				Series: series, Number: number, Messages: 1000, Counted: verdict.CounterEvents,
				Nodes: []verdict.Node{{Name: "A", Role: verdict.RolePublisher, Delivered: 1000}, {Name: "B", Role: verdict.RoleReceiver, Delivered: 1000}},
			})
			for _, p := range places {
				r.Facts = append(r.Facts, verdict.Fact{Place: p, Run: number, Count: 1, Bytes: 65000})
			}
			for metric, value := range map[string]float64{verdict.CPUTime: 400e-6, verdict.WallTime: 500e-6, verdict.Allocated: 300e3, verdict.PeakHeap: 200e6} {
				r.Samples = append(r.Samples, verdict.Sample{Series: series, Metric: metric, Run: number, Value: value * float64(10+number) / float64(10+10*i)})
			}
			for at := 0.0; at <= 1000; at += 250 {
				r.Samples = append(r.Samples, verdict.Sample{Series: series, Metric: verdict.HeapBytes, Run: number, At: at, Value: 50e6 + at*1e5/float64(i+number)})
			}
		}
		for _, at := range []float64{50, 90, 99, 99.9, 100} {
			for run := range 3 { // the chart uses run 0 (all runs combined); the table uses runs 1 and 2
				r.Samples = append(r.Samples, verdict.Sample{Series: series, Metric: verdict.IntendedTime, Run: run, At: at, Value: at * float64(2-i) * float64(1+run) * 1e-4})
			}
		}
	}
	slices.SortStableFunc(r.Samples, func(a, b verdict.Sample) int { return strings.Compare(a.Metric, b.Metric) })
	return r
}

// regression returns the page for an extra hash that fails both the comparison and a budget's limit.
func regression() Page {
	before := record(false)
	three, one := 3.0, 1.0
	series := verdict.Series{Scenario: "macro", Path: "zerocopy"}
	return Page{
		Run: record(true), Before: &before, BeforeName: "msgpath.lock",
		Diff: &diff.Result{
			Exit: verdict.ExitFailed, Equal: 8, Counted: []string{"decodes", "hashes"},
			Rises:    []string{"CPU time/msg rose in macro zerocopy (200 µs to 220 µs, +10.0 %)"},
			Causes:   []diff.Cause{{Sentence: "archive/archive.go:164 hashes every message once more, on zerocopy (macro B)", Lines: []string{"archive/archive.go:164"}}},
			Problems: []diff.Problem{{Exit: verdict.ExitFailed, Sentence: "no longer measured: micro zerocopy"}},
			Legend:   verdict.ExplainPaths(record(true)),
			Times:    []diff.Time{{Series: series, Metric: verdict.CPUTime, Before: 200e-6, After: 220e-6, Answer: diff.Slower, Reason: "p = 0.0010"}},
		},
		Gate: &gate.Report{Results: []gate.Result{
			{Status: gate.Failed, File: "b.yaml", Line: 1, Limit: "a message is hashed twice", Series: series, Metric: "hashes/msg", Allowed: "at most 2", Value: &three, At: []string{"archive.archive (archive/archive.go:164)"}, Sources: []string{"archive/archive.go:164"}},
			{Status: gate.Holds, File: "b.yaml", Line: 2, Limit: "a message is decoded once", Series: series, Metric: "decodes/msg", Allowed: "at most 1", Value: &one},
		}},
	}
}

// pages returns an example of each kind of page, by name.
func pages(t *testing.T) map[string]Page {
	lock, err := verdict.ReadFiles("../testdata/light.lock")
	if err != nil {
		t.Fatal(err)
	}
	trace, err := verdict.ReadFiles("../testdata/macro.trace")
	if err != nil {
		t.Fatal(err)
	}
	unusable := record(false)
	unusable.Runs[0].Unusable = "message 17 was lost"
	return map[string]Page{
		"regression":       regression(),
		"plain":            {Run: record(false)},
		"lock":             {Run: lock},
		"trace":            {Run: trace},
		"two traces":       twoTraces(t),
		"hostile traces":   hostileTraces(t),
		"unusable":         {Run: unusable},
		"baseline":         benchPage(t, "PASS", "WARN", "FAIL", "NOT RUN"),
		"rise on a route":  riseOnRoute(t),
		"hostile routes":   hostileRoutes(),
		"empty":            {},
		"hostile":          hostile(regression()),
		"delivery":         delivery(t),
		"hostile delivery": hostile(delivery(t)),
	}
}

func TestCodeSpanHoldsNoMarkup(t *testing.T) {
	for text, want := range map[string]string{
		"msgpath bench all --out out/a_b": "`msgpath bench all --out out/a_b`",
		"msgpath `<b>":                    "msgpath \\`&lt;b>",
		"":                                "",
	} {
		if got := codeSpan(text); got != want {
			t.Errorf("codeSpan(%q) = %q, want %q", text, got, want)
		}
	}
}

const attack = `</style><script>alert(1)</script><img src=x onerror=alert(1)>"'&|[a](javascript:b)` + "\x00\u2028`"

func appendAttack(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if s := v.String(); s != "" && v.CanSet() && v.Type() == reflect.TypeFor[string]() && !slices.Contains(verdict.Events, s) && !strings.Contains(s, "/msg") && !strings.Contains(s, "heap") && !strings.Contains(s, "intended") {
			v.SetString(s + attack)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			appendAttack(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			appendAttack(v.Index(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			if v.Type().Elem().Kind() != reflect.String {
				break
			}
			v.SetMapIndex(reflect.ValueOf(key.String()+attack), reflect.ValueOf(attack))
		}
	case reflect.Struct:
		if v.Type() != reflect.TypeFor[time.Time]() {
			for _, field := range v.Fields() {
				appendAttack(field)
			}
		}
	}
}

// hostile returns p with attack appended to its strings. Names of events and metrics stay, because the
// report looks them up.
func hostile(p Page) Page {
	for i := range p.Run.Runs {
		p.Run.Runs[i].Counted = slices.Clone(verdict.CounterEvents)
		p.Before.Runs[i].Counted = slices.Clone(verdict.CounterEvents)
	}
	appendAttack(reflect.ValueOf(&p).Elem())
	return p
}

func render(t *testing.T, write func(io.Writer, Page) error, p Page) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := write(&out, p); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestGolden compares a regression's HTML (without CSS) and Markdown, and a delivery report, with golden files.
func TestGolden(t *testing.T) {
	page := regexp.MustCompile(`(?s)<style>.*?</style>`).ReplaceAll(render(t, WriteHTML, regression()), nil)
	golden.Equal(t, "testdata/regression.html", page)
	golden.Equal(t, "testdata/regression.md", render(t, WriteMarkdown, regression()))
	golden.Equal(t, "testdata/delivery.md", render(t, WriteMarkdown, delivery(t)))
}

// If a rise and a failed limit have the same source line, the page lists the limit under the rise. A limit that fails
// at another line of the same file gets its own entry.
func TestCauseIsOneEntry(t *testing.T) {
	a := newAnswer(regression())
	if len(a.Causes) != 2 || !strings.Contains(a.Causes[1].Text, "rose") || !slices.Equal(a.Causes[0].Lines, []string{"This breaks a limit: a message is hashed twice"}) {
		t.Errorf("causes are %+v", a.Causes)
	}
	if len(a.Failures) != 1 || !strings.Contains(a.Failures[0].Text, "micro") {
		t.Errorf("other failures are %+v", a.Failures)
	}
	other := regression()
	other.Diff.Causes[0].Lines = []string{"archive/archive.go:16"}
	if a := newAnswer(other); len(a.Causes[0].Lines) != 0 || len(a.Failures) != 2 {
		t.Errorf("causes are %+v, other failures %+v", a.Causes, a.Failures)
	}
}

// An improvement must be listed as a note, and not among the causes of a failure.
func TestImprovementIsNotACauseOfFailure(t *testing.T) {
	p := regression()
	p.Diff.Causes[0].Better, p.Diff.Rises = true, nil
	if a := newAnswer(p); len(a.Causes) != 0 || a.Notes[0].Text != p.Diff.Causes[0].Sentence {
		t.Errorf("causes are %+v, notes %+v", a.Causes, a.Notes)
	}
}

func TestHeading(t *testing.T) {
	result := func(exit int, causes ...diff.Cause) Page {
		return Page{Diff: &diff.Result{Exit: exit, Causes: causes}}
	}
	lock := pages(t)["lock"].Run
	for want, p := range map[string]Page{
		"Same counts as the lock file": {Before: &lock, Diff: &diff.Result{Equal: 1}},
		"Worse than the lock file":     {Before: &lock, Diff: &diff.Result{Exit: verdict.ExitFailed}},
		"What a message costs":         {Run: record(false)},
		"No verdict":                   pages(t)["unusable"],
		"Worse than before":            result(verdict.ExitFailed),
		"Nothing was examined":         result(verdict.ExitUnexamined),
		"Better than before":           result(verdict.ExitOK, diff.Cause{Better: true}),
		"No rise shown":                result(verdict.ExitOK),
		"Same counts as before":        {Diff: &diff.Result{Equal: 1}},
		"Costlier than before":         {Diff: &diff.Result{Equal: 1, Rises: []string{"time/op rose"}, Causes: []diff.Cause{{Better: true}}}},
		"A limit failed":               {Gate: regression().Gate},
		"All limits pass":              {Gate: &gate.Report{Results: regression().Gate.Results[1:]}},
	} {
		if got := newAnswer(p).Word; got != want {
			t.Errorf("heading %q, want %q", got, want)
		}
	}
}

// A chart must show n/a, and not 0, for a path that was not counted.
func TestUncountedPathIsNotShownAsZero(t *testing.T) {
	r := record(false)
	for i := range r.Runs {
		r.Runs[i].Counted = nil
	}
	for _, s := range newChart(r.Index(), nil, r.Series(), "Decodes").Stacks {
		if s.Total != notAvailable || len(s.Segments) > 0 {
			t.Errorf("%s has %s decodes in %d segments", s.Path, s.Total, len(s.Segments))
		}
	}
}

func TestSegmentsThatChanged(t *testing.T) {
	more, less := new(record(true)).Index(), new(record(false)).Index()
	for _, test := range []struct {
		run, before *verdict.Index
		total       string
		change      string
		status      string
	}{{more, less, "3", "+1", added}, {less, more, "2", "-1", removed}, {less, less, "2", "", ""}, {more, nil, "3", "", ""}} {
		s := newChart(test.run, test.before, test.run.Series(), "Hashes").Stacks[1]
		var status string
		for _, part := range s.Segments {
			if part.Site == "archive.archive" {
				status = part.Status
			}
		}
		if s.Total != test.total || s.Change != test.change || status != test.status {
			t.Errorf("%+v, want %+v", s, test)
		}
	}
}

// Names in the input must not inject HTML: a page has only the template's elements, and loads nothing.
// Its headings must skip no level.
func TestPagesAreSelfContainedAndEscapeInput(t *testing.T) {
	template := make(map[string]bool)
	for _, tag := range regexp.MustCompile(`<([a-z0-9]+)`).FindAllStringSubmatch(traceText+pageText, -1) {
		template[tag[1]] = true
	}
	for name, p := range pages(t) {
		t.Run(name, func(t *testing.T) {
			document, err := html.Parse(bytes.NewReader(render(t, WriteHTML, p)))
			if err != nil {
				t.Fatal(err)
			}
			level := byte('0')
			for n := range document.Descendants() {
				if n.Type != html.ElementNode {
					continue
				}
				if !template[n.Data] {
					t.Errorf("element %s is not in the template", n.Data)
				}
				if len(n.Data) == 2 && n.Data[0] == 'h' && n.Data[1] <= '6' {
					if n.Data[1] > level+1 {
						t.Errorf("%s follows h%c", n.Data, level)
					}
					level = n.Data[1]
				}
				for _, a := range n.Attr {
					isExternal := a.Key == "src" || a.Key == "href" && !strings.HasPrefix(a.Val, "#")
					if strings.HasPrefix(a.Key, "on") || isExternal || strings.Contains(a.Val, "ZgotmplZ") {
						t.Errorf("attribute %s=%q", a.Key, a.Val)
					}
				}
			}
			if text := render(t, WriteMarkdown, p); bytes.Contains(text, []byte("<script")) || bytes.Contains(text, []byte("<img")) {
				t.Error("the Markdown has an element of a name")
			}
		})
	}
}

func TestPictures(t *testing.T) {
	for name, p := range pages(t) {
		first, second := t.TempDir(), t.TempDir()
		err := errors.Join(WritePictures(first, p), WritePictures(second, p))
		if name == "empty" {
			if err == nil {
				t.Error("pictures of nothing were drawn")
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(first + "/*.svg")
		if want := map[string]int{"lock": 1, "trace": 1, "two traces": 1, "hostile traces": 1, "delivery": 5, "hostile delivery": 4}[name]; len(files) != cmp.Or(want, 2) {
			t.Errorf("%s has the pictures %v", name, files)
		}
		for _, file := range files {
			svg, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			again, err := os.ReadFile(filepath.Join(second, filepath.Base(file)))
			if err != nil || !bytes.Equal(svg, again) {
				t.Errorf("%s %s is another one the second time: %v", name, filepath.Base(file), err)
			}
			decoder := xml.NewDecoder(bytes.NewReader(svg))
			for err == nil {
				_, err = decoder.Token()
			}
			if err != io.EOF {
				t.Errorf("%s %s: %v", name, filepath.Base(file), err)
			}
		}
	}
}

func TestPicturesAreLabelled(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(WritePictures(dir, benchPage(t)), WritePictures(dir, delivery(t))); err != nil {
		t.Fatal(err)
	}
	for name, labels := range map[string][]string{
		"counts.svg": {"Decodes per message, macro", "Hashes per message, macro", "Copies per message, macro", "A publishes", "B receives"},
		"burst.svg":  {"0"},
	} {
		svg, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, label := range labels {
			if !bytes.Contains(svg, []byte(">"+label+"</text>")) {
				t.Errorf("%s lacks the label %q", name, label)
			}
		}
	}
}

func TestWriteErrorsAreReturned(t *testing.T) {
	if err := WritePictures(filepath.Join(t.TempDir(), "missing"), Page{Run: record(false)}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing folder gives %v", err)
	}
	r, w := io.Pipe()
	r.Close()
	if err := errors.Join(WriteHTML(w, regression()), WriteMarkdown(w, regression())); !errors.Is(err, io.ErrClosedPipe) || strings.Count(err.Error(), "report: ") != 2 {
		t.Errorf("a closed pipe gives %v", err)
	}
}
