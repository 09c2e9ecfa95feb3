package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// Effects is a metric of the commands msgpath bench inbox and bench sustained: the number of database rows that
// handlers have committed (effects) per distinct accepted message. It is stored as a sample, but has no noise. Any
// value other than 1 means a lost or duplicated effect.
const Effects = "effects/msg"

// readDelivery reads results of bench inbox or bench sustained. Each scenario becomes two series: the path "accept"
// has the figures for accepting messages, and the path "worker" those for processing them.
func readDelivery(text []byte) (r Record, err error) {
	results, err := inbox.Read(text)
	if err != nil {
		return r, err
	}
	d := deliveryBuilder{lastRunNumber: make(map[Series]int)}
	for _, run := range results.Baseline {
		d.addBaseline(run)
	}
	for _, run := range results.Sustained {
		d.addSustained(run)
	}
	return d.Record, d.err
}

// deliveryBuilder builds a Record from delivery results. Samples go to the run that startRun added last.
type deliveryBuilder struct {
	Record
	lastRunNumber map[Series]int
	failedChecks  string // failed checks of the result being added; if there is one, all its runs are invalid
	err           error
}

func (d *deliveryBuilder) addBaseline(b inbox.Baseline) {
	m := b.Metadata
	d.MeasuredAt = b.MeasuredAt
	d.Limitations = b.Limitations
	d.failedChecks = strings.Join(b.Problems(), "; ")
	d.setConditions(m.Environment, b.PackageVersion, fmt.Sprintf("%d messages of %d bytes, %d callers, %d workers",
		m.IterationsPerScenario, m.PayloadBytes, m.AcceptConcurrency, m.WorkerConcurrency))
	if len(b.Scenarios) == 0 {
		d.startRun("inbox", "")
	}
	for _, s := range b.Scenarios {
		d.startRun(s.Name, "accept")
		d.addRatio(WallTime, 1, s.Accept.RequestsPerSecond)
		d.addLatency(Latency, s.Accept.LatencyMs)
		d.startRun(s.Name, "worker")
		d.addRatio(WallTime, 1, s.Worker.CompletedPerSecond)
		d.addRatio(Effects, float64(s.Worker.CommittedEffects), float64(s.Accepted))
	}
	for _, c := range b.Controls {
		d.startRun(c.Name, "inbox")
		d.addRatio(WallTime, 1, c.Measured.PerSecond)
		d.addLatency(Latency, c.Measured.LatencyMs)
		d.addRatio("speedup", c.Measured.PerSecond, c.Simpler.PerSecond)
	}
}

func (d *deliveryBuilder) addSustained(s inbox.Sustained) {
	m := s.Metadata
	scheduledMessages := 0
	if len(s.Scenarios) > 0 {
		// Use the first scenario, because the schedules of later ones depend on the measured drain rate.
		scheduledMessages = s.Scenarios[0].Target
	}
	d.MeasuredAt = s.MeasuredAt
	d.Limitations = s.Limitations
	d.failedChecks = strings.Join(s.Problems(), "; ")
	d.setConditions(m.Environment, s.PackageVersion, fmt.Sprintf(
		"%d scheduled messages of %d bytes, %d retained, %d workers",
		scheduledMessages, m.PayloadBytes, m.RetainedReceipts, m.WorkerConcurrency))
	for _, scenario := range s.Scenarios {
		d.startRun(scenario.Name, "accept")
		d.addRatio(WallTime, 1, scenario.Accept.RequestsPerSecond)
		d.addLatency(Latency, scenario.Accept.LatencyMs)
		d.addLatency("pool wait time", scenario.PoolWaitMs)
		d.addSample("unsent messages", 0, float64(scenario.Unsent))
		d.startRun(scenario.Name, "worker")
		d.addRatio(WallTime, (scenario.Accept.ElapsedMs+scenario.RecoveryMs)/1e3, float64(scenario.Completed))
		d.addRatio(Effects, float64(scenario.Effects), float64(scenario.Accepted))
		d.addLatency("cold tenant latency", scenario.Cold.CompletionMs)
		d.addLatency("hot tenant latency", scenario.Hot.CompletionMs)
		d.addSample("recovery time", 0, scenario.RecoveryMs/1e3)
		d.addSample("peak backlog", 0, float64(scenario.Peaks.Backlog))
	}
	d.startRun("storage", "")
	d.addSample("purge time", 0, s.Storage.PurgeMs/1e3)
	if size := s.Storage.After.TotalBytes; size != nil {
		d.addSample("total bytes", 0, float64(*size))
	}
}

// setConditions sets the record's settings and environment. All runs of a file must share them, so it sets d.err
// if the new values differ from the earlier ones in a way that [OtherCondition] reports.
func (d *deliveryBuilder) setConditions(e inbox.Environment, version, workload string) {
	database := "SQLite"
	if e.Postgres != "" {
		database = "PostgreSQL"
	}
	earlier := d.Record
	d.Settings = map[string]string{"workload": fmt.Sprintf("%s, %s (%s)", workload, database, e.Storage)}
	d.Environment = map[string]string{
		"go": e.Go, "goos": e.Platform, "goarch": e.Arch, "cpu": e.CPUModel, "cores": strconv.Itoa(e.HostLogicalCPUs), "commit": version,
	}
	if differingKey := OtherCondition(&earlier, &d.Record); differingKey != "" && len(d.Runs) > 0 {
		d.err = fmt.Errorf("runs differ in %s (%q and %q): keep them in separate files",
			differingKey, earlier.Condition(differingKey), d.Condition(differingKey))
	}
}

func (d *deliveryBuilder) startRun(scenario, path string) {
	series := Series{strings.Join(strings.Fields(scenario), "_"), path}
	d.lastRunNumber[series]++
	d.Runs = append(d.Runs, Run{
		Series: series, Number: d.lastRunNumber[series], Format: string(format.Inbox), Unusable: d.failedChecks,
	})
}

func (d *deliveryBuilder) addSample(metric string, percentile, value float64) {
	run := d.Runs[len(d.Runs)-1]
	d.Samples = append(d.Samples, Sample{
		Series: run.Series, Metric: metric, Run: run.Number,
		At: percentile, Value: value,
	})
}

// addRatio adds the sample numerator/denominator. If the denominator is 0 it adds nothing, so the metric is n/a.
func (d *deliveryBuilder) addRatio(metric string, numerator, denominator float64) {
	if denominator != 0 {
		d.addSample(metric, 0, numerator/denominator)
	}
}

func (d *deliveryBuilder) addLatency(metric string, milliseconds inbox.Latency) {
	for _, key := range slices.Sorted(maps.Keys(milliseconds)) {
		name, percentile := cutPercentile(metric + " " + key)
		d.addSample(name, percentile, milliseconds[key]/1e3)
	}
}
