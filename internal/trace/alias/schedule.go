package alias

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/lists"
)

// A scheduler decides which processes of a test binary run, and makes one run of what they did.
type scheduler struct {
	suite
	start func(ctx context.Context, j job, limit time.Duration) (process, error)

	testLimit, benchmarkLimit time.Duration
	lendsToUnchanged          bool // the binary has unchanged methods whose argument is lent
	sparesUnchanged           bool // those loans have crashed it, and are off

	processes []process
	outcomes  map[string]outcome
	stopped   []string // cases that were running at a time limit
	cutOff    []string // cases that had not ended watched at a time limit
	isBroken  bool     // a process has crashed outside of any case
}

// An outcome is how a case has ended.
type outcome struct {
	gotree.Case
	isUnwatched bool // the room for loans had run out by then
	isCrash     bool // it has ended its process
}

// runAll runs the whole suite, the tests of the change that it has missed, and the benchmarks. Each of the three
// has a time limit and processes of its own, so that a long suite or a crash leaves the others their chance.
func (s *scheduler) runAll(ctx context.Context) error {
	// Tests can depend on each other's state, so they run in the order of go test. Without any, TestMain still runs.
	if err := s.runJob(ctx, job{names: s.tests}); err != nil {
		return err
	}

	// A common name such as Close may be in most tests, so the edited ones go first. A test that was running at
	// the time limit may hang, so it goes last.
	missed := slices.DeleteFunc(lists.Among(s.tests, slices.Concat(s.edited, s.naming)), s.wasWatched)
	stopped, others := lists.Among(missed, s.stopped), lists.Except(missed, s.stopped)
	left := s.testLimit
	for _, names := range [][]string{lists.Among(others, s.edited), lists.Except(others, s.edited), stopped} {
		if len(names) == 0 {
			continue
		}
		if err := s.run(ctx, job{names: names}, &left); err != nil {
			return err
		}
	}

	if names := lists.Except(s.benchmarks, s.hung); len(names) > 0 {
		return s.runJob(ctx, job{names: names, isBenchmarks: true})
	}
	return nil
}

// wasWatched reports whether a case has ended while there was room for loans.
func (s *scheduler) wasWatched(name string) bool {
	o, hasEnded := s.outcomes[name]
	return hasEnded && !o.isUnwatched
}

// runJob runs a job within a time limit of its own.
func (s *scheduler) runJob(ctx context.Context, j job) error {
	left := s.testLimit
	if j.isBenchmarks {
		left = s.benchmarkLimit
	}
	return s.run(ctx, j, &left)
}

// run starts processes until each case of a job has had its turn, and takes their time from what is left.
// After a crash, or when the room for loans has run out, a fresh process continues.
func (s *scheduler) run(ctx context.Context, j job, left *time.Duration) error {
	const maxCrashes = 10
	pending := j.names
	for crashes := 0; crashes < maxCrashes; {
		if *left <= 0 {
			s.cutOff = append(s.cutOff, pending...)
			return nil
		}
		j.names = batchOf(pending)
		j.sparesUnchanged = j.sparesUnchanged || s.sparesUnchanged
		p, err := s.start(ctx, j, *left)
		if err != nil {
			return err
		}
		cure, err := s.withoutLoans(ctx, p, *left)
		if err != nil {
			return err
		}
		*left -= p.took

		var done []string
		if cure != nil {
			s.sparesUnchanged = true
			s.processes = append(s.processes, p)
			done = append(s.record(p, gotree.Passed, gotree.Skipped), s.add(*cure)...) // the loans may have caused its failures too
		} else {
			done = s.add(p)
		}
		isStuck := len(lists.Among(pending, done)) == 0 && cure == nil
		pending = lists.Except(pending, done)
		switch {
		case p.timedOut:
			*left = 0
		case len(pending) == 0 || isStuck:
			return nil
		case p.crash != "":
			crashes++
		}
	}
	return nil
}

// batchOf returns the first names, as many as fit into one argument of a process.
func batchOf(names []string) []string {
	room := 100 << 10 // Linux allows 128 KiB
	for i, name := range names {
		if room -= len(name) + len("^$|"); room < 0 {
			return names[:max(i, 1)]
		}
	}
	return names
}

// withoutLoans finds out whether lending the arguments of unchanged methods has crashed a process: what it was
// running passes without those loans, and crashes again with them. If so, it returns the process without them.
func (s *scheduler) withoutLoans(ctx context.Context, crashed process, limit time.Duration) (*process, error) {
	if crashed.crash == "" || crashed.sparesUnchanged || !s.lendsToUnchanged {
		return nil, nil
	}
	j, culprit := crashed.job, crashed.culprit()
	switch {
	case culprit != "":
		j.names = withName(crashed.running(), culprit)
	case len(crashed.cases) == 0: // in TestMain, or while the packages were initialized
		j.names = j.names[:min(1, len(j.names))]
	default:
		return nil, nil
	}
	spared := j
	spared.sparesUnchanged = true
	cure, err := s.start(ctx, spared, limit)
	if err != nil {
		return nil, err
	}
	if cure.crash != "" || cure.timedOut || slices.Contains(namesWith(cure.cases, gotree.Failed), culprit) {
		return nil, nil
	}
	control, err := s.start(ctx, j, limit)
	if err != nil || control.crash == "" {
		return nil, err
	}
	return &cure, nil
}

// add records a process, and returns the cases that need no other.
func (s *scheduler) add(p process) (done []string) {
	s.processes = append(s.processes, p)
	done = s.record(p, gotree.Passed, gotree.Failed, gotree.Skipped)
	switch culprit := p.culprit(); {
	case p.timedOut:
		s.stopped = append(s.stopped, p.running()...)
	case culprit != "":
		s.outcomes[culprit] = outcome{Case: gotree.Case{Name: culprit, Status: gotree.Failed}, isCrash: true}
		done = append(done, culprit)
	case p.crash != "":
		s.isBroken = true
	case !p.isFull || len(p.atFull) == 0:
		return p.names // GOFLAGS may skip some, so that they never start
	}
	return done
}

// record keeps the outcomes of the cases with some statuses, and returns those that need no other process.
func (s *scheduler) record(p process, statuses ...gotree.Status) (done []string) {
	ended := namesWith(p.cases, statuses...)
	var watched []string
	switch {
	case !p.isFull:
		watched, done = ended, ended
	case len(p.atFull) == 0: // the room was gone before the first case, so no process would do better
		done = ended
	case len(namesWith(p.atFull, gotree.Passed, gotree.Failed, gotree.Skipped)) > 0:
		watched = namesWith(p.atFull, statuses...)
		done = watched
	case len(namesWith(p.atFull, gotree.Running)) > 0: // these have used it up by themselves, and would again
		done = lists.Among(ended, namesWith(p.atFull, gotree.Running))
	default: // or the goroutines of paused tests have
		done = lists.Among(ended, namesWith(p.atFull, gotree.Paused))
	}

	for _, c := range p.cases {
		isWatched := slices.Contains(watched, c.Name)
		earlier := s.outcomes[c.Name]
		switch {
		case !slices.Contains(statuses, c.Status):
		case c.Status == gotree.Skipped && earlier.Name != "":
		default:
			s.outcomes[c.Name] = outcome{Case: c, isUnwatched: !isWatched}
		}
	}
	return done
}

// result returns the run of all processes so far.
func (s *scheduler) result() run {
	r := run{processes: s.processes, sparesUnchanged: s.sparesUnchanged, hasCrashed: s.isBroken, allTests: len(s.tests)}
	r.hung = lists.Among(s.benchmarks, s.hung)
	var reports strings.Builder
	for _, p := range s.processes {
		reports.WriteString(p.reports)
		r.endedEarly = r.endedEarly || p.timedOut
	}
	r.events = parseEvents(reports.String())

	tests := overrun{limit: s.testLimit}
	benchmarks := overrun{limit: s.benchmarkLimit, isBenchmarks: true}
	for _, name := range slices.Concat(s.tests, s.benchmarks) {
		o, hasEnded := s.outcomes[name]
		if o.Status == gotree.Passed || o.Status == gotree.Failed {
			r.cases = append(r.cases, o)
			r.hasCrashed = r.hasCrashed || o.isCrash
		}
		if !hasEnded && slices.Contains(s.stopped, name) {
			r.stopped = append(r.stopped, name)
		}
		switch {
		case s.wasWatched(name) || !slices.Contains(s.cutOff, name):
		case slices.Contains(s.benchmarks, name):
			benchmarks.cases++
		default:
			tests.cases++
		}
	}
	r.overruns = slices.DeleteFunc([]overrun{tests, benchmarks}, func(o overrun) bool { return o.cases == 0 })
	r.endedEarly = r.endedEarly || r.hasCrashed || len(r.overruns) > 0
	return r
}
