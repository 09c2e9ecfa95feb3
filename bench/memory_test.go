package bench

import (
	"database/sql"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/verdict"
)

var sink [][]byte // what a test allocates, so that it is on the heap

func valueOf(samples []verdict.Sample, metric string) float64 {
	return samples[slices.IndexFunc(samples, func(s verdict.Sample) bool { return s.Metric == metric })].Value
}

// ranAlone runs a test of the heap in a new process, and returns false there. In this one, what earlier
// tests have left may be freed during a measurement.
func ranAlone(t *testing.T) bool {
	const variable = "MSGPATH_TEST_ALONE"
	if os.Getenv(variable) != "" {
		return false
	}
	test := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	test.Env = append(os.Environ(), variable+"=1")
	if out, err := test.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("%v:\n%s", err, out)
	}
	return true
}

// TestMeter allocates a known amount, of which a known part stays, and works without a pause.
func TestMeter(t *testing.T) {
	if ranAlone(t) {
		return
	}
	const n, size, kept = 2000, 4096, 500
	defer func() { sink = nil }()
	sink = make([][]byte, 0, n)
	m, began := newMeter(2, 0), time.Now()
	m.settle()
	m.start()
	for range n {
		sink = append(sink, make([]byte, size))
	}
	m.sample(n)
	clear(sink[kept:])
	sink = sink[:kept]
	for range 3 {
		runtime.GC()
	}
	_ = m.time(func() error {
		for work := time.Now(); time.Since(work) < 50*time.Millisecond; {
			runtime.KeepAlive(rand.Uint64())
		}
		return nil
	})
	m.stop()
	samples := m.samples(n)
	outer := time.Since(began).Seconds()
	for metric, bounds := range map[string][2]float64{ // the runtime and other goroutines allocate a little as well
		verdict.Allocations: {1, 1.1},
		verdict.Allocated:   {size, size * 1.1},
		verdict.LiveHeap:    {kept * size * 0.9, kept * size * 1.1},
		verdict.PeakHeap:    {n * size, 1e9},
		verdict.Collections: {3, 6}, // those of start and stop count nowhere
		verdict.WallTime:    {0.05 / n, outer / n},
		verdict.CPUTime:     {0.001 / n, (outer + 0.02) * float64(runtime.NumCPU()) / n},
	} {
		if v := valueOf(samples, metric); v < bounds[0] || v > bounds[1] {
			t.Errorf("%s is %v, want %v", metric, v, bounds)
		}
	}
	heap := slices.DeleteFunc(samples, func(s verdict.Sample) bool { return s.Metric != verdict.HeapBytes })
	if len(heap) != 2 || heap[1].At != n || heap[1].Value < heap[0].Value+n*size*0.9 {
		t.Errorf("heap went %+v over an allocation of %d", heap, n*size)
	}
}

// TestMeterSampleAllocatesNothing guards what is measured against the measuring.
func TestMeterSampleAllocatesNothing(t *testing.T) {
	const samples = 20
	m := newMeter(samples+1, 0)
	m.start()
	if n := testing.AllocsPerRun(samples, func() { m.sample(1) }); n != 0 {
		t.Errorf("a sample makes %v allocations", n)
	}
}

// TestLatencies compares with the sorted values: a percentile is the value of that rank, or
// at most 0.1 % more.
func TestLatencies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Int64Range(0, maxLatency.Nanoseconds()), 1, 300).Draw(t, "ns")
		l := newLatencies()
		for _, ns := range values {
			l.Record(time.Duration(ns))
		}
		slices.Sort(values)
		for _, percent := range []int{50, 99, 100} {
			got, exact := l.At(float64(percent)).Nanoseconds(), values[max((len(values)*percent+99)/100, 1)-1]
			if got < exact || got > exact+exact/1000+1 {
				t.Fatalf("p%d of %d values is %d, want %d", percent, len(values), got, exact)
			}
		}
	})
	l := newLatencies()
	if l.At(50) != 0 || l.Count() != 0 {
		t.Errorf("empty: p50 %v, count %d", l.At(50), l.Count())
	}
	l.Record(-time.Second)
	l.Record(2 * maxLatency)
	if l.At(50) != 0 || l.At(100) < maxLatency || l.At(100) > maxLatency*1001/1000 {
		t.Errorf("out of bounds: %v and %v, want 0 and 1 h", l.At(50), l.At(100))
	}
}

// minorFaults returns how many pages the process has mapped on first touch.
func minorFaults(t *testing.T) int64 {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return u.Minflt
}

// TestWarmAndCold touches the same amount of memory in both states. A cold heap faults for
// each page, a warm one for the few that the runtime has returned meanwhile.
func TestWarmAndCold(t *testing.T) {
	const amount = 64 << 20
	live := newWorkload(1, DefaultProfile(), 1000, time.Unix(0, 0), 0) // as in a run
	defer runtime.KeepAlive(live)
	touch := func() int64 {
		before := minorFaults(t)
		touchHeap(amount)
		return minorFaults(t) - before
	}
	for range 5 { // on a busy machine the runtime has time to return pages between the two
		cold()
		faults := touch()
		warm(amount)
		saved := faults - touch()
		pages := int64(amount / os.Getpagesize())
		if faults < pages/2 {
			pages = amount / (2 << 20) // the kernel hands out huge pages
		}
		if saved >= pages*3/4 {
			return
		}
	}
	t.Error("a warm heap saved less than three quarters of its faults in each of 5 attempts")
}

// reserveChild asks the test binary to play one part in a process of its own: what SQLite is
// given to begin with stays for the life of a process.
const reserveChild = "BENCH_TEST_RESERVE_CHILD"

func TestReservePages(t *testing.T) {
	const size = 16 << 20
	data := make([]byte, 64<<10)
	fill := func() int64 { // an in-memory database with size bytes, and drop it
		before := minorFaults(t)
		db, err := sql.Open("sqlite", ":memory:")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = db.Close() }()
		db.SetMaxOpenConns(1) // each connection has a database of its own
		if _, err := db.ExecContext(t.Context(), "CREATE TABLE scratch (data BLOB)"); err != nil {
			t.Fatal(err)
		}
		for range size / len(data) {
			if _, err := db.ExecContext(t.Context(), "INSERT INTO scratch (data) VALUES (?)", data); err != nil {
				t.Fatal(err)
			}
		}
		return minorFaults(t) - before
	}
	const pages = size / 4096 * 5 / 4
	switch os.Getenv(reserveChild) {
	case "reserved":
		if err := reservePages(4096, pages); err != nil {
			t.Fatal(err)
		}
		if err := reservePages(4096, pages+1); err == nil || !strings.Contains(err.Error(), "are reserved") {
			t.Errorf("second reservation: %v", err)
		}
		fill() // the driver, the schema, the allocator's own tables
		if faults := fill(); faults > size/4096/5 {
			t.Errorf("%d faults in a database of %d reserved pages", faults, size/4096)
		}
		return
	case "too late":
		fill()
		if faults := fill(); faults < size/4096 { // else there is nothing to reserve pages for
			t.Errorf("%d faults in a database of %d pages", faults, size/4096)
		}
		if err := reservePages(4096, pages); err == nil || !strings.Contains(err.Error(), "opened a database before") {
			t.Errorf("reservation after the first database: %v", err)
		}
		return
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"reserved", "too late"} {
		child := exec.Command(exe, "-test.run=^TestReservePages$", "-test.v")
		child.Env = append(os.Environ(), reserveChild+"="+part)
		if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("%s: %v\n%s", part, err, out)
		}
	}
}
