package inbox

import (
	"fmt"
	"time"
)

// Sustained is one run of msgpath bench sustained, in which messages arrive on a schedule, for a while faster than the
// inbox handles them. A receipt is the inbox's record of an accepted message, and an effect is a row that a handler
// commits.
type Sustained struct {
	Kind           string            `json:"kind" jsonschema:"marks the document: msgpath-inbox-sustained"`
	MeasuredAt     time.Time         `json:"measuredAt" jsonschema:"end of the run"`
	PackageVersion string            `json:"packageVersion" jsonschema:"version of the inbox, or its commit"`
	Metadata       SustainedMetadata `json:"metadata" jsonschema:"machine, database and settings"`
	DrainPerSecond float64           `json:"drainPerSecond,omitempty" jsonschema:"messages that the handlers complete in a second, measured before the bursts"`
	Scenarios      []Load            `json:"scenarios" jsonschema:"in the order in which they ran; the first has the published schedule"`
	Storage        Storage           `json:"storage" jsonschema:"retention, measured after the first scenario and before any other"`
	Observed       Observed          `json:"observed" jsonschema:"whether the run had the pressure that it is about"`
	Verified       bool              `json:"verified" jsonschema:"whether every check of the database passed"`
	Limitations    []string          `json:"limitations" jsonschema:"what this run does not show, one sentence each"`
}

// SustainedMetadata says where and how a Sustained was measured.
type SustainedMetadata struct {
	Environment
	ConnectionMax            int     `json:"connectionMax" jsonschema:"pool size, shared by callers and workers"`
	MeasurementConnectionMax int     `json:"measurementConnectionMax" jsonschema:"connections for sampling"`
	AcceptConcurrency        int     `json:"acceptConcurrency" jsonschema:"maximum concurrent Accept calls; further ones wait"`
	WorkerConcurrency        int     `json:"workerConcurrency" jsonschema:"concurrent handlers"`
	EmptyPollPauseMs         float64 `json:"emptyPollPauseMs" jsonschema:"poll interval in ms"`
	HeldConnections          int     `json:"heldConnections,omitempty" jsonschema:"connections held; absent without a pool"`
	HeldFromSecond           float64 `json:"heldFromSecond,omitempty" jsonschema:"held from second"`
	HeldToSecond             float64 `json:"heldToSecond,omitempty" jsonschema:"held until second"`
	HotTenantShare           float64 `json:"hotTenantShare" jsonschema:"share of the hot tenant; the cold one has the rest"`
	HandlerDelayMs           float64 `json:"handlerDelayMs" jsonschema:"handler delay in ms"`
	WorkerEffect             string  `json:"workerEffect" jsonschema:"handler, and where it sleeps"`
	FailEvery                int     `json:"failEvery" jsonschema:"messages per injected failure, which follows the first insert"`
	RecoverySeconds          float64 `json:"recoverySeconds" jsonschema:"recovery time limit in seconds"`
	RetainedReceipts         int     `json:"retainedReceipts" jsonschema:"preloaded receipts with payloads"`
	PayloadBytes             int     `json:"payloadBytes" jsonschema:"payload bytes"`
	Payloads                 int     `json:"payloads" jsonschema:"distinct random payloads"`
	PurgeBatch               int     `json:"purgeBatch" jsonschema:"purge batch size"`
	Vacuum                   string  `json:"vacuum,omitempty" jsonschema:"statement after the purge; absent on SQLite"`
}

// Names of scenarios that every Sustained of msgpath has.
const (
	PublishedSchedule = "published_schedule" // the message rates of the runs published for @nestarc/inbox
	Burst             = "burst"              // 1.5 times Sustained.DrainPerSecond, handled in RoundRobin order
	BurstInOrder      = "burst_in_order"     // the same rate as Burst, handled in FirstInFirstOut order
)

// Values of Load.Order.
const (
	RoundRobin      = "round-robin"        // tenants take turns
	FirstInFirstOut = "first-in-first-out" // the oldest message first, regardless of its tenant
)

// Load is one scenario of a [Sustained]: a schedule of incoming messages, and its results.
type Load struct {
	Name   string  `json:"name" jsonschema:"for example published_schedule"`
	Order  string  `json:"order,omitempty" jsonschema:"which message is handled next: round-robin among tenants, or first-in-first-out; absent where it is not known"`
	Phases []Phase `json:"phases" jsonschema:"schedule of incoming messages"`

	Target     int `json:"target" jsonschema:"messages that the schedule has"`
	Attempted  int `json:"attempted" jsonschema:"accepting calls that were begun"`
	Accepted   int `json:"accepted" jsonschema:"messages that were answered as new"`
	Unsent     int `json:"unsent" jsonschema:"messages of the schedule that were never sent, because no call was free in time"`
	Completed  int `json:"completed" jsonschema:"receipts that ended as completed"`
	Effects    int `json:"effects" jsonschema:"rows that handlers have committed"`
	Missing    int `json:"missing" jsonschema:"accepted messages without an effect"`
	Duplicated int `json:"duplicated" jsonschema:"effects beyond the first of their message"`
	Retried    int `json:"retried" jsonschema:"attempts that failed on purpose, were rolled back, and succeeded later"`

	Accept     Accept   `json:"accept" jsonschema:"the accepting side; elapsedMs is the time in which messages came"`
	PoolWaitMs Latency  `json:"poolWaitMs,omitempty" jsonschema:"time until the pool had a free connection; absent without a pool"`
	RecoveryMs float64  `json:"recoveryMs" jsonschema:"from the end of the schedule to the last completion"`
	Cold       Tenant   `json:"cold" jsonschema:"the tenant with few messages"`
	Hot        Tenant   `json:"hot" jsonschema:"the tenant with many messages"`
	Errors     Errors   `json:"errors" jsonschema:"unexpected errors"`
	Peaks      Peaks    `json:"peaks" jsonschema:"what the samples say in short"`
	Samples    []Sample `json:"samples,omitempty" jsonschema:"one for each second until the last completion; absent where only the peaks were published"`
	Verified   bool     `json:"verified" jsonschema:"whether the database had exactly one effect of each accepted message"`
}

// Phase is a part of a schedule with a constant rate.
type Phase struct {
	Seconds   float64 `json:"seconds" jsonschema:"length"`
	PerSecond float64 `json:"perSecond" jsonschema:"messages in a second"`
}

// Tenant holds the number of completed messages of one tenant, and their latency.
type Tenant struct {
	Completed    int     `json:"completed" jsonschema:"completed messages"`
	CompletionMs Latency `json:"completionMs" jsonschema:"time from acceptance to completion"`
}

// Sample is the state of a [Load] at one second of its run.
type Sample struct {
	Second    float64 `json:"second" jsonschema:"since the schedule began"`
	Target    int     `json:"target" jsonschema:"messages that the schedule had so far"`
	Attempted int     `json:"attempted" jsonschema:"accepting calls so far"`
	Accepted  int     `json:"accepted" jsonschema:"accepted messages so far"`
	Completed int     `json:"completed" jsonschema:"completed messages so far"`
	Backlog   int     `json:"backlog" jsonschema:"accepted messages in the database that are not completed"`
	PoolQueue *int    `json:"poolQueue,omitempty" jsonschema:"callers that wait for a connection; absent without a pool"`
	AcceptMs  Latency `json:"acceptMs,omitempty" jsonschema:"time of the calls answered in this second; absent if there were none"`
}

// Peaks summarizes the samples of a [Load]. [Write] computes it.
type Peaks struct {
	Backlog          int  `json:"backlog" jsonschema:"peak backlog"`
	BacklogAtEnd     int  `json:"backlogAtEnd" jsonschema:"backlog when the schedule ended"`
	PoolQueue        *int `json:"poolQueue,omitempty" jsonschema:"peak number of callers waiting for a connection; absent without a pool"`
	PoolQueueSeconds *int `json:"poolQueueSeconds,omitempty" jsonschema:"samples in which a caller waited for a connection; absent without a pool"`
}

// Storage is the size of the database before and after payloads were purged.
type Storage struct {
	Seeded            Size    `json:"seeded" jsonschema:"with the retained receipts alone"`
	CompletedReceipts int     `json:"completedReceipts" jsonschema:"completed receipts when the purge began"`
	Before            Size    `json:"before" jsonschema:"before the purge"`
	After             Size    `json:"after" jsonschema:"after the purge and the vacuum, where there is one"`
	PurgeMs           float64 `json:"purgeMs" jsonschema:"time of the whole purge"`
	VacuumMs          float64 `json:"vacuumMs,omitempty" jsonschema:"time of the vacuum; absent on SQLite"`
	Checksum          string  `json:"checksum,omitempty" jsonschema:"of all receipts' identities and fingerprints before the purge"`
	ChecksumPreserved bool    `json:"checksumPreserved" jsonschema:"whether it was the same after the purge"`
	Redelivered       int     `json:"redelivered" jsonschema:"old messages that were sent again after the purge"`
	Duplicates        int     `json:"duplicates" jsonschema:"those answered as duplicates with their first receipt, and without an effect"`
}

// Size is the disk usage of a database. A part that was not measured is absent.
type Size struct {
	PayloadBytes *int64 `json:"payloadBytes,omitempty" jsonschema:"sum of the lengths of all payloads"`
	HeapBytes    *int64 `json:"heapBytes,omitempty" jsonschema:"tables"`
	IndexBytes   *int64 `json:"indexBytes,omitempty" jsonschema:"indexes"`
	TotalBytes   *int64 `json:"totalBytes,omitempty" jsonschema:"tables, indexes and all that belongs to them"`
	LogBytes     *int64 `json:"logBytes,omitempty" jsonschema:"write-ahead log written since the database was created"`
}

// Observed says whether the run produced the overload that it is meant to measure.
type Observed struct {
	Backlog   bool  `json:"backlog" jsonschema:"whether messages came faster than they were handled, and were handled later"`
	PoolQueue *bool `json:"poolQueue,omitempty" jsonschema:"whether callers waited for a connection; absent without a pool"`
}

// computePeaks computes l.Peaks, if there are samples.
func (l *Load) computePeaks() {
	if len(l.Samples) == 0 {
		return
	}
	l.Peaks = Peaks{}
	for _, s := range l.Samples {
		l.Peaks.Backlog = max(l.Peaks.Backlog, s.Backlog)
		if 1000*s.Second <= l.Accept.ElapsedMs {
			l.Peaks.BacklogAtEnd = s.Backlog
		}
		if s.PoolQueue == nil {
			continue
		}
		if l.Peaks.PoolQueue == nil {
			l.Peaks.PoolQueue, l.Peaks.PoolQueueSeconds = new(int), new(int)
		}
		*l.Peaks.PoolQueue = max(*l.Peaks.PoolQueue, *s.PoolQueue)
		*l.Peaks.PoolQueueSeconds += min(1, *s.PoolQueue)
	}
}

// Problems returns the reasons why the run is invalid, one sentence each, or nil if it is valid.
func (r Sustained) Problems() (problems []string) {
	prefix := ""
	addProblem := func(format string, args ...any) { problems = append(problems, prefix+fmt.Sprintf(format, args...)) }
	if len(r.Scenarios) == 0 {
		addProblem("no scenario ran")
	}
	for _, l := range r.Scenarios {
		prefix = l.Name + ": "
		if l.Completed != l.Accepted || l.Effects != l.Accepted || l.Missing+l.Duplicated > 0 {
			addProblem("%d messages were accepted and %d completed, with %d effects: %d are missing, %d are duplicated",
				l.Accepted, l.Completed, l.Effects, l.Missing, l.Duplicated)
		}
		if l.Attempted+l.Unsent != l.Target {
			addProblem("%d messages were sent and %d were not, of a schedule of %d", l.Attempted, l.Unsent, l.Target)
		}
		l.Errors.reportEach(addProblem)
		if !l.Verified {
			addProblem("verification of the database failed")
		}
	}
	prefix = ""
	if !r.Storage.ChecksumPreserved {
		addProblem("the purge changed an identity or a fingerprint")
	}
	if s := r.Storage; s.Duplicates != s.Redelivered {
		addProblem("after the purge, %d of %d old messages were not known as duplicates",
			s.Redelivered-s.Duplicates, s.Redelivered)
	}
	if !r.Observed.Backlog {
		addProblem("no backlog was seen: messages never came faster than they were handled")
	}
	if queue := r.Observed.PoolQueue; queue != nil && !*queue {
		addProblem("no caller ever waited for a connection")
	}
	if !r.Verified && len(problems) == 0 {
		addProblem("a check of the database failed")
	}
	return problems
}
