package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// Effects is a sample of bench inbox and bench sustained that is exact: the committed effects
// per distinct accepted message. Any value other than 1 is a lost or duplicated effect.
const Effects = "effects/msg"

// readDelivery reads results of bench inbox or bench sustained. Each scenario becomes two
// series, with the paths accept and worker.
func readDelivery(text []byte) (r Record, err error) {
	results, err := inbox.Read(text)
	if err != nil {
		return r, err
	}
	d := deliveryRecord{numbers: make(map[Series]int)}
	for _, run := range results.Baseline {
		d.addBaseline(run)
	}
	for _, run := range results.Sustained {
		d.addSustained(run)
	}
	return d.Record, d.err
}

// deliveryRecord builds a Record. Samples go to the run that was started last.
type deliveryRecord struct {
	Record
	numbers  map[Series]int
	problems string // of the document being added: one failed check invalidates all of it
	err      error
}

func (d *deliveryRecord) addBaseline(b inbox.Baseline) {
	m := b.Metadata
	d.MeasuredAt, d.Limitations, d.problems = b.MeasuredAt, b.Limitations, strings.Join(b.Problems(), "; ")
	d.describe(m.Environment, b.PackageVersion, fmt.Sprintf("%d messages of %d bytes, %d callers, %d workers",
		m.IterationsPerScenario, m.PayloadBytes, m.AcceptConcurrency, m.WorkerConcurrency))
	if len(b.Scenarios) == 0 {
		d.start("inbox", "")
	}
	for _, s := range b.Scenarios {
		d.start(s.Name, "accept")
		d.ratio(WallTime, 1, s.Accept.RequestsPerSecond)
		d.latency(Latency, s.Accept.LatencyMs)
		d.start(s.Name, "worker")
		d.ratio(WallTime, 1, s.Worker.CompletedPerSecond)
		d.ratio(Effects, float64(s.Worker.CommittedEffects), float64(s.Accepted))
	}
	for _, c := range b.Controls {
		d.start(c.Name, "inbox")
		d.ratio(WallTime, 1, c.Measured.PerSecond)
		d.latency(Latency, c.Measured.LatencyMs)
		d.ratio("speedup", c.Measured.PerSecond, c.Simpler.PerSecond)
	}
}

func (d *deliveryRecord) addSustained(s inbox.Sustained) {
	m, target := s.Metadata, 0
	if len(s.Scenarios) > 0 {
		target = s.Scenarios[0].Target // later schedules depend on the measured drain rate
	}
	d.MeasuredAt, d.Limitations, d.problems = s.MeasuredAt, s.Limitations, strings.Join(s.Problems(), "; ")
	d.describe(m.Environment, s.PackageVersion, fmt.Sprintf("%d scheduled messages of %d bytes, %d retained, %d workers",
		target, m.PayloadBytes, m.RetainedReceipts, m.WorkerConcurrency))
	for _, l := range s.Scenarios {
		d.start(l.Name, "accept")
		d.ratio(WallTime, 1, l.Accept.RequestsPerSecond)
		d.latency(Latency, l.Accept.LatencyMs)
		d.latency("pool wait time", l.PoolWaitMs)
		d.sample("unsent messages", 0, float64(l.Unsent))
		d.start(l.Name, "worker")
		d.ratio(WallTime, (l.Accept.ElapsedMs+l.RecoveryMs)/1e3, float64(l.Completed))
		d.ratio(Effects, float64(l.Effects), float64(l.Accepted))
		d.latency("cold tenant latency", l.Cold.CompletionMs)
		d.latency("hot tenant latency", l.Hot.CompletionMs)
		d.sample("recovery time", 0, l.RecoveryMs/1e3)
		d.sample("peak backlog", 0, float64(l.Peaks.Backlog))
	}
	d.start("storage", "")
	d.sample("purge time", 0, s.Storage.PurgeMs/1e3)
	if size := s.Storage.After.TotalBytes; size != nil {
		d.sample("total bytes", 0, float64(*size))
	}
}

// describe sets the conditions, which all runs of a file must share.
func (d *deliveryRecord) describe(e inbox.Environment, version, workload string) {
	database := "SQLite"
	if e.Postgres != "" {
		database = "PostgreSQL"
	}
	earlier := d.Record
	d.Settings = map[string]string{"workload": fmt.Sprintf("%s, %s (%s)", workload, database, e.Storage)}
	d.Environment = map[string]string{
		"go": e.Go, "goos": e.Platform, "goarch": e.Arch, "cpu": e.CPUModel, "cores": strconv.Itoa(e.HostLogicalCPUs), "commit": version,
	}
	if other := OtherCondition(&earlier, &d.Record); other != "" && len(d.Runs) > 0 {
		d.err = fmt.Errorf("runs differ in %s (%q and %q): keep them in separate files", other, earlier.Condition(other), d.Condition(other))
	}
}

func (d *deliveryRecord) start(scenario, path string) {
	series := Series{strings.Join(strings.Fields(scenario), "_"), path}
	d.numbers[series]++
	d.Runs = append(d.Runs, Run{Series: series, Number: d.numbers[series], Format: string(format.Inbox), Unusable: d.problems})
}

func (d *deliveryRecord) sample(metric string, at, value float64) {
	run := d.Runs[len(d.Runs)-1]
	d.Samples = append(d.Samples, Sample{Series: run.Series, Metric: metric, Run: run.Number, At: at, Value: value})
}

// ratio adds a/b, which is n/a if b is 0.
func (d *deliveryRecord) ratio(metric string, a, b float64) {
	if b != 0 {
		d.sample(metric, 0, a/b)
	}
}

func (d *deliveryRecord) latency(metric string, milliseconds inbox.Latency) {
	for _, key := range slices.Sorted(maps.Keys(milliseconds)) {
		name, at := cutPercentile(metric + " " + key)
		d.sample(name, at, milliseconds[key]/1e3)
	}
}
