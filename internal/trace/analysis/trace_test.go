package analysis

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// exampleTrace returns a trace of 100 iterations on 2,021 bytes, with two decodes, a hash and an io.ReadAll each.
func exampleTrace(t testing.TB) []byte {
	data, err := os.ReadFile("../../../docs/examples/before.trace")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestTruncatedTraceIsRefused(t *testing.T) {
	data := exampleTrace(t)
	for n := len(recorder.Magic); n < len(data); n += 7 {
		if _, err := Read(data[:n]); err == nil || !strings.Contains(err.Error(), "copy the whole trace") {
			t.Fatalf("%d of %d bytes: %v", n, len(data), err)
		}
	}
}

// A trace may be read while it is being written. A benchmark must not be valid until it has all its iterations.
func TestTraceInProgress(t *testing.T) {
	data := exampleTrace(t)
	valid := 0
	for used := recorder.HeaderWords; used <= len(data)/8; used++ {
		binary.LittleEndian.PutUint64(data[8*recorder.HeaderUsed:], uint64(used))
		trace, err := Read(data)
		if err == nil && trace.Runs[0].Unit == Iteration && trace.Runs[0].Invalid == "" {
			valid++
			if trace.Runs[0].Messages != 100 {
				t.Errorf("with %d words: %d messages", used, trace.Runs[0].Messages)
			}
		}
	}
	if valid == 0 {
		t.Error("the whole trace is not valid")
	}
}

func TestLostEventsInvalidateTheRun(t *testing.T) {
	data := exampleTrace(t)
	binary.LittleEndian.PutUint64(data[8*recorder.HeaderLost:], 3)
	if trace, err := Read(data); err != nil || !strings.HasPrefix(trace.Runs[0].Invalid, "3 events were not recorded") {
		t.Errorf("got %+v, %v", trace, err)
	}
}

func TestUncountedCopiesAreNotReportedAsZero(t *testing.T) {
	data := exampleTrace(t)
	binary.LittleEndian.PutUint64(data[8*recorder.HeaderCopies:], 0)
	trace, err := Read(data)
	if err != nil || slices.Contains(trace.Runs[0].Counted, "copy") || !slices.Contains(trace.Runs[0].Counted, "hash") {
		t.Errorf("got %+v, %v", trace, err)
	}
}

func TestTestBinaryOfACommand(t *testing.T) {
	data := bytes.ReplaceAll(exampleTrace(t),
		[]byte("path\texample.org/inbox.test"), []byte("path\texample.org/cmd/server"))
	if trace, err := Read(data); err != nil || trace.Command != "example.org/cmd/server.test" || trace.Runs[0].Scenario != "server" {
		t.Errorf("got %+v, %v", trace, err)
	}
}

// Older versions of msgpath noted every --event as "added". Only the linker's "untraced" note said that the program
// lacked the event's function.
func TestAddedEventsInOlderTraces(t *testing.T) {
	n := newNotes()
	n.parse("added\tdecode=main.F\nadded\tdecode=x.G\nuntraced\tdecode=x.G\tis in no package of this program\n")
	added, unmatched := n.addedEvents()
	var trace Trace
	n.addUntracedCode(&trace, activity{})
	if gaps := trace.Limitations; !slices.Equal(added, []string{"decode=main.F", "decode=x.G"}) || len(unmatched) > 0 || len(gaps) != 1 {
		t.Errorf("added %q, unmatched %q, gaps %q", added, unmatched, gaps)
	}
}

func TestProfile(t *testing.T) {
	trace, err := Read(exampleTrace(t))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := WriteProfile(&out, []*Trace{trace}); err != nil {
		t.Fatal(err)
	}
	p, err := profile.Parse(&out)
	if err != nil {
		t.Fatal(err)
	}
	sums := make(map[string]int64)
	for _, s := range p.Sample {
		for i, v := range s.Value {
			sums[p.SampleType[i].Type] += v
		}
		if leaf := s.Location[0].Line[0].Function.Name; s.Label["event"][0] == "decode" && leaf != "encoding/json.Unmarshal" {
			t.Errorf("a decode ends in %s", leaf)
		}
	}
	if sums["decode_count"] != 200 || sums["hash_bytes"] != 202_100 || sums["bytes"] != sums["decode_bytes"]+sums["hash_bytes"]+sums["copy_bytes"] {
		t.Errorf("sums are %v", sums)
	}
}

func TestSteadyCount(t *testing.T) {
	own := Frame{Own: true, source: "main.go:1"}
	for name, test := range map[string]struct {
		chain Chain // the events at one call stack, for 100 messages of 1,000 bytes
		want  float64
	}{
		"once":               {Chain{Event: "hash", Count: 100, Bytes: 100_000}, 100},
		"a small part":       {Chain{Event: "hash", Count: 100, Bytes: 6400}, 100},
		"every fifth":        {Chain{Event: "hash", Count: 20, Bytes: 20_000}, 20},
		"in ten pieces":      {Chain{Event: "hash", Count: 1000, Bytes: 100_000}, 100},
		"in batches of ten":  {Chain{Event: "hash", Count: 10, Bytes: 100_000}, 100},
		"three times":        {Chain{Event: "hash", Count: 300, Bytes: 300_000}, 300},
		"an own copy":        {Chain{Event: "copy", Count: 100, Bytes: 100_000}, 100},
		"a library's copy":   {Chain{Event: "copy", Count: 100, Bytes: 100_000, Library: true}, 0},
		"a buffer's growth":  {Chain{Event: "copy", Count: 100, Bytes: 100_000, isMemmove: true, Site: 1, Frames: []Frame{{Symbol: "runtime.growslice", pkg: "runtime"}}}, 0},
		"work before it all": {Chain{Event: "hash", Count: 100, Bytes: 100_000, Startup: true}, 0},
	} {
		test.chain.Frames = append(test.chain.Frames, own)
		r := Run{Chains: []Chain{test.chain, {Event: "decode", Count: 100, Bytes: 100_000, Frames: []Frame{own}}}}
		r.setSteady(100, 0)
		if r.Chains[0].Steady != test.want || r.Size != 1000 {
			t.Errorf("%s: steady count %v and size %v, want %v and 1000", name, r.Chains[0].Steady, r.Size, test.want)
		}
	}
}

func TestEstimateMessages(t *testing.T) {
	for name, test := range map[string]struct {
		counts []float64 // events per call stack; all events have the same size
		want   int
	}{
		"all alike":          {[]float64{500, 500, 499}, 500},
		"a loop":             {[]float64{1000, 500}, 500},
		"every fifth":        {[]float64{500, 500, 100}, 500},
		"nothing recurs":     {[]float64{9, 1}, 0},
		"start-up beside it": {[]float64{30, 5000}, 5000},
	} {
		var chains []Chain
		for i, n := range test.counts {
			chains = append(chains, Chain{Event: "hash", Count: n, Bytes: 100 * n, Frames: []Frame{{source: string(rune('a' + i))}}})
		}
		if got := estimateMessages(chains); got != test.want {
			t.Errorf("%s: %d messages, want %d", name, got, test.want)
		}
	}
}

// In any trace that Read accepts, each call stack has a known event and a call site with a printable name.
func FuzzRead(f *testing.F) {
	f.Add(exampleTrace(f))
	f.Fuzz(func(t *testing.T, data []byte) {
		trace, err := Read(data)
		if err != nil {
			return
		}
		for _, run := range trace.Runs {
			for _, c := range run.Chains {
				if site := c.Frames[c.Site]; site.Function == "" || site.Function != asWord(site.Function) || !slices.Contains(allEvents, c.Event) {
					t.Errorf("a chain has the event %q at %q", c.Event, site.Function)
				}
			}
		}
	})
}
