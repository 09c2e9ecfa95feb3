package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/msgpath/msgpath/verdict/inbox"
)

const verificationText = "Each handler inserts one row, its effect, in the transaction that completes the message. " +
	"The table's only unique column is its own sequence number, so no constraint can mask a duplicate. " +
	"Afterwards the rows are counted per message: every accepted message must have exactly one, no other message may have any, and nothing may be pending or dead."

// baselineWorkloadSection returns the section that describes the workload of "msgpath bench inbox".
func baselineWorkloadSection(columns []column[inbox.Baseline]) section {
	return section{
		Title: "Throughput workload", Method: true, Folded: true,
		Text: []string{
			"Each scenario gets a new database, accepts all its messages and then handles them. " +
				"The number in its name is how many completed receipts are preloaded. In duplicates_90pct, nine of ten messages are duplicates.",
			verificationText,
		},
		Tables: []grid{newMetadataTable("Environment and settings", columns, func(b inbox.Baseline) inbox.BaselineMetadata { return b.Metadata })},
	}
}

// sustainedWorkloadSection returns the section that describes the workload of "msgpath bench sustained".
func sustainedWorkloadSection(columns []column[inbox.Sustained]) section {
	return section{
		Title: "Overload workload", Method: true, Folded: true,
		Text: []string{
			"Messages of a hot and a cold tenant arrive on a schedule while handlers run. " +
				"A handler sleeps, inside its transaction on PostgreSQL and before it on SQLite, where it would block every other writer. " +
				"Some first attempts fail on purpose after their insert, and must be rolled back and retried.",
			"Accepted messages/s is the offered load, not a maximum. Completion latency runs from the call of Accept to the commit, so it includes the time in the backlog.",
			verificationText,
		},
		Tables: []grid{newMetadataTable("Environment and settings", columns, func(s inbox.Sustained) inbox.SustainedMetadata { return s.Metadata })},
	}
}

// A deliveryRun describes one run of an inbox benchmark: the name of its column in the report's tables, the version
// that was measured, and the command that repeats the run.
type deliveryRun struct {
	name, version, command string
	finished               time.Time
}

func newBaselineRun(c column[inbox.Baseline]) deliveryRun {
	var retained []string
	for _, s := range c.Of.Scenarios {
		if s.RetainedCompletedReceipts > 0 {
			retained = append(retained, strconv.Itoa(s.RetainedCompletedReceipts))
		}
	}
	flags := fmt.Sprintf("inbox --iterations %d --retained=%s", c.Of.Metadata.IterationsPerScenario, strings.Join(unique(retained), ","))
	return deliveryRun{c.Name, c.Of.PackageVersion, benchCommand(flags, c.Of.Metadata.Environment), c.Of.MeasuredAt}
}

func newSustainedRun(c column[inbox.Sustained]) deliveryRun {
	seconds := 0.0
	m := c.Of.Metadata
	if len(c.Of.Scenarios) > 0 {
		seconds = c.Of.Scenarios[0].Accept.ElapsedMs / 1000
	}
	flags := fmt.Sprintf("sustained --seconds %.0f --recovery-seconds %.0f --retained %d", seconds, m.RecoverySeconds, m.RetainedReceipts)
	return deliveryRun{c.Name, c.Of.PackageVersion, benchCommand(flags, m.Environment), c.Of.MeasuredAt}
}

// benchCommand returns the command line that repeats a run.
func benchCommand(flags string, e inbox.Environment) string {
	database := "postgres:private"
	switch {
	case e.Node != "":
		return notAvailable
	case e.SQLite != "":
		database = "disk"
	case strings.Contains(e.Storage, "tmpfs"):
		database = "postgres:tmpfs"
	case strings.Contains(e.Storage, "--database"):
		database = "URL"
	}
	return "msgpath bench " + flags + " --database " + database
}

// reproduceSection lists the runs, and says how to repeat them.
func reproduceSection(r inbox.Results, runs []deliveryRun, files []string) section {
	g := grid{Caption: "Runs", Head: []string{"column", "finished (UTC)", "commit", "command", "raw result"}}
	for i, run := range runs {
		file := notAvailable
		if i < len(files) && files[i] != "" {
			file = files[i]
		}
		g.Rows = append(g.Rows, []string{run.name, run.finished.UTC().Format(time.DateTime), shortCommit(run.version), run.command, file})
	}
	s := section{Title: "Reproduce", Method: true, Tables: []grid{g}, Files: unique(files), Text: []string{
		"A command writes JSON to stdout and progress to stderr; msgpath report FILE prints the tables. " +
			"It removes its databases and stops its private server, also after Ctrl-C. " +
			"It exits with 3 if verification fails or an unexpected error occurs. In a checkout, make benchmarks regenerates the results in docs/benchmarks.",
	}}
	if len(r.Baseline) > 0 {
		s.Text = append(s.Text, "For a short run of bench inbox, use --iterations 20 --retained 100; the minimums are 10 and 1. "+
			"With --strict, a missed goal exits with 1.")
	}
	if len(r.Sustained) > 0 {
		s.Text = append(s.Text, "For a short run of bench sustained, use --seconds 10. --seconds and --recovery-seconds take 10 to 300, and --retained 0 to 50000. "+
			"A run is also invalid if no backlog built up, or if on PostgreSQL no caller waited for a connection.")
	}
	return s
}
