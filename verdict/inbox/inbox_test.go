package inbox

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/internal/testutil/golden"
)

func render[Run Baseline | Sustained](t *testing.T, runs ...Run) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := Write(&out, runs...); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// sustained returns a run with samples. Like a run on SQLite, it has no figures for a connection pool or a vacuum.
func sustained() Sustained {
	r := Published().Sustained[0]
	r.Observed.PoolQueue, r.Storage.VacuumMs, r.Metadata.HeldConnections = nil, 0, 0
	l := &r.Scenarios[0]
	l.PoolWaitMs, l.Errors = nil, Errors{}
	l.Samples = []Sample{
		{Second: 1, Target: 80, Attempted: 80, Accepted: 80, Completed: 70, Backlog: 10, AcceptMs: Latency{"p50": 1.5, "p99": 2}},
		{Second: 119.9, Target: 19200, Attempted: 19199, Accepted: 19199, Completed: 10000, Backlog: 9199},
		{Second: 180, Target: 19200, Attempted: 19199, Accepted: 19199, Completed: 19199},
	}
	return r
}

// The published results must be valid, and writing them back must reproduce their files, so that no field is lost.
func TestPublishedResultsAreValidAndRoundTrip(t *testing.T) {
	published := Published()
	for _, b := range published.Baseline {
		if problems := b.Problems(); problems != nil {
			t.Errorf("%s: %q", b.MeasuredAt, problems)
		}
	}
	for _, s := range published.Sustained {
		if problems := s.Problems(); problems != nil {
			t.Errorf("%s: %q", s.MeasuredAt, problems)
		}
	}
	golden.Equal(t, "published/baseline.json", bytes.ReplaceAll(render(t, published.Baseline...), []byte(KindBaseline), []byte(kindPublished)))
	golden.Equal(t, "published/sustained.json", render(t, published.Sustained...))
}

func TestReadWhatWasWritten(t *testing.T) {
	want := sustained()
	text := render(t, want)
	got, err := Read(text)
	if err != nil {
		t.Fatal(err)
	}
	want.Scenarios[0].Peaks = Peaks{Backlog: 9199, BacklogAtEnd: 9199}
	want.Scenarios[0].Errors.replaceNilMaps()
	if diff := cmp.Diff([]Sustained{want}, got.Sustained); diff != "" {
		t.Error(diff)
	}
	if line := `{ "second": 1, "target": 80, "attempted": 80, "accepted": 80, "completed": 70, "backlog": 10, "acceptMs": { "p50": 1.5, "p99": 2 } },`; !strings.Contains(string(text), line) {
		t.Errorf("a sample is not on one line:\n%s", text)
	}
	if strings.Contains(string(text), "pool") || strings.Contains(string(text), "vacuumMs") {
		t.Errorf("what SQLite does not have is there:\n%s", text)
	}
}

func TestPeaksOfThePool(t *testing.T) {
	l := sustained().Scenarios[0]
	for i := range l.Samples {
		l.Samples[i].PoolQueue = new(2 * i)
	}
	l.computePeaks()
	if want := (Peaks{Backlog: 9199, BacklogAtEnd: 9199, PoolQueue: new(4), PoolQueueSeconds: new(2)}); !cmp.Equal(l.Peaks, want) {
		t.Error(cmp.Diff(want, l.Peaks))
	}
}

func TestReadErrors(t *testing.T) {
	text, err := os.ReadFile("published/baseline.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ old, now, want string }{
		{kindPublished, "msgpath-bench", `kind is "msgpath-bench"`},
		{`"accepted": 500`, `"accepted": "500"`, `run 1: scenarios[].accepted: type: 500 has type "string", want "integer"`},
		{`"accepted": 500`, `"accepted": -500`, `run 1: scenarios[].accepted: minimum: -500/1 is less than 0`},
		{`"accepted": 500`, `"acepted": 500`, `run 1: scenarios[]: unexpected additional properties ["acepted"]`},
		{`"arch": "arm64",`, ``, `run 1: metadata: required: missing properties: ["arch"]`},
		{`"arch": "arm64",`, `,`, `line 9: invalid character ','`},
	} {
		_, err := Read(bytes.Replace(text, []byte(c.old), []byte(c.now), 1))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s instead of %s: error %v, want %s", c.now, c.old, err, c.want)
		}
	}
}

func TestProblems(t *testing.T) {
	for want, change := range map[string]func(*Baseline, *Sustained){
		"fresh_unique: 499 messages were accepted and 0 were duplicates, want 500 and 0": func(b *Baseline, _ *Sustained) {
			b.Scenarios[0].Accepted, b.Scenarios[0].Worker.CommittedEffects = 499, 499
		},
		"fresh_unique: 500 accepted messages had 501 effects": func(b *Baseline, _ *Sustained) { b.Scenarios[0].Worker.CommittedEffects = 501 },
		"fresh_unique: 2 messages were not accepted: 40001":   func(b *Baseline, _ *Sustained) { b.Scenarios[0].Errors.Accept = map[string]int{"40001": 2} },
		"no scenario ran": func(b *Baseline, _ *Sustained) { b.Scenarios = nil },
		"published_schedule: 19199 messages were accepted and 19199 completed, with 19200 effects: 0 are missing, 1 are duplicated": func(_ *Baseline, s *Sustained) { s.Scenarios[0].Effects, s.Scenarios[0].Duplicated = 19200, 1 },
		"published_schedule: 19199 messages were sent and 0 were not, of a schedule of 19200":                                       func(_ *Baseline, s *Sustained) { s.Scenarios[0].Unsent = 0 },
		"the purge changed an identity or a fingerprint":                                                                            func(_ *Baseline, s *Sustained) { s.Storage.ChecksumPreserved = false },
		"after the purge, 1 of 40 old messages were not known as duplicates":                                                        func(_ *Baseline, s *Sustained) { s.Storage.Duplicates = 39 },
		"no backlog was seen: messages never came faster than they were handled":                                                    func(_ *Baseline, s *Sustained) { s.Observed.Backlog = false },
		"no caller ever waited for a connection":                                                                                    func(_ *Baseline, s *Sustained) { *s.Observed.PoolQueue = false },
		"a check of the database failed":                                                                                            func(_ *Baseline, s *Sustained) { s.Verified = false },
	} {
		b, s := Published().Baseline[0], Published().Sustained[0]
		change(&b, &s)
		if got := slices.Concat(b.Problems(), s.Problems()); !slices.Equal(got, []string{want}) {
			t.Errorf("problems %q, want %q", got, want)
		}
	}
}

func TestRounding(t *testing.T) {
	if ms, rate := Milliseconds(1234567*time.Nanosecond), PerSecond(2, 3*time.Second); ms != 1.235 || rate != 0.667 {
		t.Errorf("%v ms and %v/s", ms, rate)
	}
}
