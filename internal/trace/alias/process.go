package alias

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/lists"
)

// A job is some tests, or some benchmarks, to run under the check.
type job struct {
	names           []string
	isBenchmarks    bool
	sparesUnchanged bool     // the arguments of unchanged methods are not lent
	env             []string // further variables
}

// A process is what one start of a test binary did.
type process struct {
	job
	cases   []gotree.Case // in the order of their start
	latest  gotree.Case   // see [gotree.Result.Latest]
	reports string        // of package fence
	took    time.Duration

	timedOut bool
	crash    string // its first lines, if the process ended early for another reason

	isFull bool          // the room for loans ran out
	atFull []gotree.Case // the cases as they stood then
}

// fullMark is what package fence prints when the room for loans runs out.
const fullMark = "\x16msgpath: no room for further loans\n"

// start runs one process of the binary, and waits for it.
func (b *build) start(ctx context.Context, j job, limit time.Duration) (process, error) {
	reports := b.File + ".reports"
	if err := os.WriteFile(reports, nil, 0o600); err != nil {
		return process{}, err
	}
	r := gotree.Run{
		Framed: true,
		Flags:  []string{"-test.failfast=false"}, // a test that counts allocations may fail, and must not stop the others
		Env:    append([]string{"MSGPATH_FENCE=" + reports}, j.env...),
		Limit:  limit,
	}
	if b.marks != nil {
		r.Env = append(r.Env, b.marks.Variable())
	}
	if j.sparesUnchanged {
		r.Env = append(r.Env, "MSGPATH_FENCE_SPARE=1")
	}
	switch others := anyOf(lists.Except(b.tests, j.names)); {
	case j.isBenchmarks && len(j.names) > 0:
		r.Benchtime, r.Benchmarks = "10x", j.names
	case len(others) < len(anyOf(j.names)): // closer to go test, because some tests run only if -run names them
		r.Tests, r.Skip = ".", others
	default:
		r.Tests = anyOf(j.names)
	}
	began := time.Now()
	result, err := b.Run(ctx, r)
	if err != nil {
		return process{}, err
	}
	text, err := os.ReadFile(reports)
	if err != nil {
		return process{}, err
	}

	p := process{job: j, cases: result.Cases, latest: result.Latest, took: time.Since(began)}
	p.reports = string(text[:bytes.LastIndexByte(text, '\n')+1]) // a kill may have cut the last line short
	p.atFull, p.isFull = result.CasesAt(fullMark)
	p.isFull = p.isFull || strings.Contains(p.reports, "\n"+string(full)+"\t") // a full table of stacks prints no mark
	switch {
	case result.Finished:
	case result.TimedOut:
		p.timedOut = true
	case result.Passed && len(result.Cases) == 0: // TestMain has chosen to run nothing
	default:
		p.crash = crashIn(string(result.Output), result.State)
	}
	return p, nil
}

// anyOf returns the pattern of go test for some functions. Their names need no quoting.
func anyOf(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }

var crashStart = regexp.MustCompile(`(?m)(panic|fatal error): |^SIG[A-Z]+: `)

// crashIn returns the first lines of the crash with which some output ends. If the process has merely
// exited, it returns the last lines and its state.
func crashIn(output, state string) string {
	const shown = 16 // enough for the frame that made a test panic
	lines := strings.Split(strings.TrimSpace(output), "\n")
	first := max(0, len(lines)-shown)
	ending := state
	for i, line := range lines {
		if crashStart.MatchString(line) && !strings.HasPrefix(line, "\t") && !strings.HasPrefix(line, " ") { // not nested, or logged
			first, ending = i, ""
		}
	}
	var text strings.Builder
	for _, line := range lines[first:min(len(lines), first+shown)] {
		fmt.Fprintf(&text, "%.200s\n", line)
	}
	return strings.TrimSpace(text.String() + ending)
}

// running returns the cases that were running when the process ended.
func (p process) running() []string { return namesWith(p.cases, gotree.Running) }

func namesWith(cases []gotree.Case, statuses ...gotree.Status) (names []string) {
	for _, c := range cases {
		if slices.Contains(statuses, c.Status) {
			names = append(names, c.Name)
		}
	}
	return names
}

// culprit returns the case that is taken for the cause of a crash, or "".
func (p process) culprit() string {
	running := p.running()
	switch {
	case p.crash == "":
		return ""
	case p.latest.Status == gotree.Failed: // a test that panics is reported as failed first
		return p.latest.Name
	case len(running) > 0:
		return running[len(running)-1]
	}
	return ""
}

// again returns the job that repeats what the process has run.
func (p process) again() job {
	j := p.job
	j.names = namesWith(p.cases, gotree.Running, gotree.Passed, gotree.Failed, gotree.Skipped, gotree.Paused)
	if len(p.atFull) > 0 {
		crowdedOut := lists.Except(namesWith(p.cases, gotree.Skipped), namesWith(p.atFull, gotree.Running, gotree.Skipped))
		j.names = lists.Except(j.names, crowdedOut)
	}
	return j
}
