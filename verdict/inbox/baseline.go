package inbox

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Values of the JSON field "kind", which identifies the type of a document.
const (
	KindBaseline  = "msgpath-inbox-baseline"
	KindSustained = "msgpath-inbox-sustained"
	kindPublished = "nestarc-inbox-local-baseline" // written by @nestarc/inbox, a transactional inbox for Node.js
)

// Baseline is one run of msgpath bench inbox, in which the inbox first accepts a few hundred messages and then runs
// their handlers. A receipt is the inbox's record of an accepted message, and an effect is a row that a handler
// commits.
type Baseline struct {
	Kind           string             `json:"kind" jsonschema:"marks the document: msgpath-inbox-baseline"`
	MeasuredAt     time.Time          `json:"measuredAt" jsonschema:"end of the run"`
	PackageVersion string             `json:"packageVersion" jsonschema:"version of the inbox, or its commit"`
	Metadata       BaselineMetadata   `json:"metadata" jsonschema:"machine, database and settings"`
	Scenarios      []BaselineScenario `json:"scenarios" jsonschema:"in the order in which they ran"`
	Controls       []Control          `json:"controls,omitempty" jsonschema:"rates compared with simpler implementations"`
	Limitations    []string           `json:"limitations" jsonschema:"what this run does not show, one sentence each"`
}

// Environment is the machine, the build and the database of a run.
type Environment struct {
	Go              string            `json:"go,omitempty" jsonschema:"Go"`
	Node            string            `json:"node,omitempty" jsonschema:"Node.js, of a published run"`
	Platform        string            `json:"platform" jsonschema:"operating system, for example linux"`
	Arch            string            `json:"arch" jsonschema:"architecture, for example arm64"`
	CPUModel        string            `json:"cpuModel" jsonschema:"CPU"`
	HostLogicalCPUs int               `json:"hostLogicalCpus" jsonschema:"logical CPUs"`
	Postgres        string            `json:"postgres,omitempty" jsonschema:"PostgreSQL, absent on SQLite"`
	SQLite          string            `json:"sqlite,omitempty" jsonschema:"SQLite, absent on PostgreSQL"`
	Image           string            `json:"image,omitempty" jsonschema:"container image of the server, if it runs in one"`
	Storage         string            `json:"storage" jsonschema:"storage, and how the database is reached"`
	Durability      map[string]string `json:"durability,omitempty" jsonschema:"durability settings"`
	ServerLimits    string            `json:"serverLimits,omitempty" jsonschema:"server limits, for CPUs and memory"`
	Driver          string            `json:"driver,omitempty" jsonschema:"driver, with its version"`
	Prisma          string            `json:"prisma,omitempty" jsonschema:"Prisma, of a published run"`
}

// BaselineMetadata says where and how a Baseline was measured.
type BaselineMetadata struct {
	Environment
	ConnectionMax             int    `json:"connectionMax" jsonschema:"pool size"`
	FixtureAdminConnectionMax int    `json:"fixtureAdminConnectionMax" jsonschema:"connections for set-up and verification"`
	AcceptConcurrency         int    `json:"acceptConcurrency" jsonschema:"concurrent Accept calls"`
	WorkerConcurrency         int    `json:"workerConcurrency" jsonschema:"concurrent handlers"`
	IterationsPerScenario     int    `json:"iterationsPerScenario" jsonschema:"messages per scenario"`
	PayloadBytes              int    `json:"payloadBytes" jsonschema:"payload bytes"`
	RetainedPayloads          string `json:"retainedPayloads" jsonschema:"payloads of preloaded receipts"`
	Warmup                    string `json:"warmup" jsonschema:"warm-up"`
	WorkerEffect              string `json:"workerEffect" jsonschema:"handler"`
}

// BaselineScenario is one scenario of a Baseline.
type BaselineScenario struct {
	Name                      string  `json:"name" jsonschema:"for example fresh_unique"`
	RetainedCompletedReceipts int     `json:"retainedCompletedReceipts" jsonschema:"completed receipts in the database beforehand"`
	Iterations                int     `json:"iterations" jsonschema:"messages that were accepted"`
	ExpectedUniqueMessages    int     `json:"expectedUniqueMessages" jsonschema:"different messages among them"`
	DuplicateRatio            float64 `json:"duplicateRatio" jsonschema:"share of messages that came before"`
	Accepted                  int     `json:"accepted" jsonschema:"messages that were answered as new"`
	Duplicates                int     `json:"duplicates" jsonschema:"messages that were answered as duplicates"`
	Accept                    Accept  `json:"accept" jsonschema:"the accepting side"`
	Worker                    Worker  `json:"worker" jsonschema:"the handling side"`
	Errors                    Errors  `json:"errors" jsonschema:"unexpected errors"`
	Verified                  bool    `json:"verified" jsonschema:"whether the database had exactly one effect of each accepted message"`
}

// Accept is the throughput and latency of accepting messages.
type Accept struct {
	ElapsedMs         float64 `json:"elapsedMs" jsonschema:"from the first call to the last answer"`
	RequestsPerSecond float64 `json:"requestsPerSecond" jsonschema:"answered calls in a second"`
	LatencyMs         Latency `json:"latencyMs" jsonschema:"time of a call"`
}

// Latency maps percentiles, such as "p50" and "p99.9", to milliseconds.
type Latency map[string]float64

// Worker is the throughput of handling messages.
type Worker struct {
	DrainMs            float64 `json:"drainMs" jsonschema:"from the first claim to the last completion"`
	CompletedPerSecond float64 `json:"completedPerSecond" jsonschema:"completed messages in a second"`
	Batches            int     `json:"batches" jsonschema:"claims that found work"`
	CommittedEffects   int     `json:"committedEffects" jsonschema:"rows that handlers have committed"`
}

// Errors counts unexpected errors by their code.
type Errors struct {
	Accept map[string]int `json:"accept" jsonschema:"of accepting calls"`
	Worker map[string]int `json:"worker" jsonschema:"of workers; failures that the workload asks for are not among them"`
}

// Control compares the rate of the inbox with that of a simpler implementation, measured in the same run.
type Control struct {
	Name      string   `json:"name" jsonschema:"what was measured, for example accept by 64 callers"`
	Control   string   `json:"control" jsonschema:"the simpler implementation, for example one autocommitted INSERT for each message"`
	Measured  Measured `json:"measured" jsonschema:"the inbox"`
	Simpler   Measured `json:"simpler" jsonschema:"the control"`
	LeastGain float64  `json:"leastGain,omitempty" jsonschema:"minimum speedup over the control; absent without a goal"`
}

// Missed reports whether the inbox's speedup over the simpler implementation is below the goal, c.LeastGain.
func (c Control) Missed() bool { return c.Measured.PerSecond < c.LeastGain*c.Simpler.PerSecond }

// MissedGoals describes each control whose goal was missed. A missed goal leaves the run valid.
func (b Baseline) MissedGoals() (missed []string) {
	for _, c := range b.Controls {
		if c.Missed() {
			missed = append(missed, fmt.Sprintf("%s: speedup %.2f misses the goal of %v", c.Name, c.Measured.PerSecond/c.Simpler.PerSecond, c.LeastGain))
		}
	}
	return missed
}

// Measured is the result of one of the two implementations that a [Control] compares.
type Measured struct {
	PerSecond float64 `json:"perSecond" jsonschema:"messages in a second"`
	LatencyMs Latency `json:"latencyMs,omitempty" jsonschema:"time of a call"`
}

// Milliseconds converts a duration to milliseconds, rounded to three decimals as in results.
func Milliseconds(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond).Microseconds()) / 1000
}

// PerSecond returns the rate of n events in d, rounded to three decimals as in results.
func PerSecond(n int, d time.Duration) float64 {
	return math.Round(1000*float64(n)/d.Seconds()) / 1000
}

// Problems returns the reasons why the run is invalid, one sentence each, or nil if it is valid.
func (b Baseline) Problems() (problems []string) {
	for _, s := range b.Scenarios {
		addProblem := func(format string, args ...any) {
			problems = append(problems, s.Name+": "+fmt.Sprintf(format, args...))
		}
		if s.Accepted != s.ExpectedUniqueMessages || s.Accepted+s.Duplicates != s.Iterations {
			addProblem("%d messages were accepted and %d were duplicates, want %d and %d",
				s.Accepted, s.Duplicates, s.ExpectedUniqueMessages, s.Iterations-s.ExpectedUniqueMessages)
		}
		if s.Worker.CommittedEffects != s.Accepted {
			addProblem("%d accepted messages had %d effects", s.Accepted, s.Worker.CommittedEffects)
		}
		s.Errors.reportEach(addProblem)
		if !s.Verified {
			addProblem("verification of the database failed")
		}
	}
	if len(b.Scenarios) == 0 {
		problems = append(problems, "no scenario ran")
	}
	return problems
}

// replaceNilMaps makes both maps non-nil, so that an empty one is written as {} and not as null.
func (e *Errors) replaceNilMaps() {
	e.Accept, e.Worker = maps.Collect(maps.All(e.Accept)), maps.Collect(maps.All(e.Worker))
}

// reportEach calls addProblem once for each error code.
func (e Errors) reportEach(addProblem func(format string, args ...any)) {
	for _, code := range slices.Sorted(maps.Keys(e.Accept)) {
		addProblem("%d messages were not accepted: %s", e.Accept[code], code)
	}
	for _, code := range slices.Sorted(maps.Keys(e.Worker)) {
		addProblem("%d unexpected errors of workers: %s", e.Worker[code], code)
	}
}
