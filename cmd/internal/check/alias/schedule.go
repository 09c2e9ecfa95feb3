package alias

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/internal/base/lists"
)

// A scheduler decides which processes of a test binary to start, and combines their results into one run.
//
// A case is a top-level test or benchmark. Package fence watches a case by giving it loans, which are copies of bytes
// on pages of their own. A process has room for a limited number of loans.
type scheduler struct {
	suite
	runProcess func(ctx context.Context, j job, limit time.Duration) (process, error)

	testLimit, benchmarkLimit time.Duration

	// A method that must not keep its argument, such as Write, gets a loan in its place. An unedited method is one that
	// the change under review has not edited.
	lendsToUneditedMethods bool // the binary has an unedited method that gets a loan
	skipsUneditedMethods   bool // loans to unedited methods have crashed the binary, so later processes make none

	processes              []process
	outcomes               map[string]outcome
	stopped                []string // cases that were running at a time limit
	cutOff                 []string // cases that still needed a process when the time ran out
	hasCrashedOutsideCases bool
}

// An outcome is how a case has ended.
type outcome struct {
	gotree.Case
	isUnwatched bool // the room for loans had run out before the case ended
	isCrash     bool // the case has crashed its process
}

// runAll runs the whole suite, then the tests of the change (s.edited and s.naming) that the first run did not watch,
// and then the benchmarks. Each of the three has a time limit and processes of its own, so that a long suite or a crash
// cannot stop the others.
func (s *scheduler) runAll(ctx context.Context) error {
	// Tests can depend on each other's state, so they run in the order of go test.
	// If there are no tests, TestMain still runs.
	if err := s.runJob(ctx, job{names: s.tests}); err != nil {
		return err
	}

	// The edited tests go first. s.naming lists the tests that only mention changed code, and may hold most of the
	// suite if a changed function has a common name such as Close.
	// A test that was running at the time limit may hang, so it goes last.
	missed := slices.DeleteFunc(lists.Among(s.tests, slices.Concat(s.edited, s.naming)), s.wasWatched)
	stopped, others := lists.Among(missed, s.stopped), lists.Except(missed, s.stopped)
	timeLeft := s.testLimit
	for _, names := range [][]string{lists.Among(others, s.edited), lists.Except(others, s.edited), stopped} {
		if len(names) == 0 {
			continue
		}
		if err := s.run(ctx, job{names: names}, &timeLeft); err != nil {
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
	timeLeft := s.testLimit
	if j.isBenchmarks {
		timeLeft = s.benchmarkLimit
	}
	return s.run(ctx, j, &timeLeft)
}

// run starts processes until each case of j has run, and subtracts their time from *timeLeft.
// After a crash, or when the room for loans has run out, a fresh process continues.
func (s *scheduler) run(ctx context.Context, j job, timeLeft *time.Duration) error {
	const maxCrashes = 10
	pending := j.names
	for crashes := 0; crashes < maxCrashes; {
		if *timeLeft <= 0 {
			s.cutOff = append(s.cutOff, pending...)
			return nil
		}
		j.names = namesThatFit(pending)
		j.skipsUneditedMethods = j.skipsUneditedMethods || s.skipsUneditedMethods
		p, err := s.runProcess(ctx, j, *timeLeft)
		if err != nil {
			return err
		}
		retry, err := s.retrySkippingUneditedMethods(ctx, p, *timeLeft)
		if err != nil {
			return err
		}
		*timeLeft -= p.took

		var done []string
		if retry != nil {
			s.skipsUneditedMethods = true
			s.processes = append(s.processes, p)
			// The loans that crashed p may also have made its tests fail, so do not record those failures.
			done = append(s.recordOutcomes(p, gotree.Passed, gotree.Skipped), s.addProcess(*retry)...)
		} else {
			done = s.addProcess(p)
		}
		isStuck := len(lists.Among(pending, done)) == 0 && retry == nil
		pending = lists.Except(pending, done)
		switch {
		case p.timedOut:
			*timeLeft = 0
		case len(pending) == 0 || isStuck:
			return nil
		case p.crash != "":
			crashes++
		}
	}
	return nil
}

// namesThatFit returns the longest prefix of names that fits into one command-line argument, but at least one name.
func namesThatFit(names []string) []string {
	bytesLeft := 100 << 10 // Linux allows 128 KiB
	for i, name := range names {
		bytesLeft -= len(name) + len("^$|")
		if bytesLeft < 0 {
			return names[:max(i, 1)]
		}
	}
	return names
}

// retrySkippingUneditedMethods finds out whether the loans to unedited methods caused the crash of a process. They did
// if the cases that it was running pass without those loans, and crash again with them. If so, it returns the process
// that ran without the loans. Otherwise it returns nil.
func (s *scheduler) retrySkippingUneditedMethods(
	ctx context.Context, crashed process, limit time.Duration,
) (*process, error) {
	if crashed.crash == "" || crashed.skipsUneditedMethods || !s.lendsToUneditedMethods {
		return nil, nil
	}
	j := crashed.job
	culprit := crashed.culprit()
	switch {
	case culprit != "":
		j.names = appendUnique(crashed.running(), culprit)
	case len(crashed.cases) == 0: // in TestMain, or while the packages were initialized
		j.names = j.names[:min(1, len(j.names))]
	default:
		return nil, nil
	}
	withoutLoans := j
	withoutLoans.skipsUneditedMethods = true
	retry, err := s.runProcess(ctx, withoutLoans, limit)
	if err != nil {
		return nil, err
	}
	if retry.crash != "" || retry.timedOut || slices.Contains(namesWith(retry.cases, gotree.Failed), culprit) {
		return nil, nil
	}
	withLoansAgain, err := s.runProcess(ctx, j, limit)
	if err != nil || withLoansAgain.crash == "" {
		return nil, err
	}
	return &retry, nil
}

// addProcess records p and its outcomes, and returns the cases that need not run again.
func (s *scheduler) addProcess(p process) (done []string) {
	s.processes = append(s.processes, p)
	done = s.recordOutcomes(p, gotree.Passed, gotree.Failed, gotree.Skipped)
	switch culprit := p.culprit(); {
	case p.timedOut:
		s.stopped = append(s.stopped, p.running()...)
	case culprit != "":
		s.outcomes[culprit] = outcome{Case: gotree.Case{Name: culprit, Status: gotree.Failed}, isCrash: true}
		done = append(done, culprit)
	case p.crash != "":
		s.hasCrashedOutsideCases = true
	case !p.isFull || len(p.casesWhenFull) == 0:
		return p.names // all count as done, even those that never started because GOFLAGS skips them
	}
	return done
}

// recordOutcomes records the outcomes of the cases of p that have one of statuses, and returns those cases that need
// not run again.
func (s *scheduler) recordOutcomes(p process, statuses ...gotree.Status) (done []string) {
	ended := namesWith(p.cases, statuses...)
	var watched []string
	switch {
	case !p.isFull:
		watched, done = ended, ended
	case len(p.casesWhenFull) == 0: // the room ran out before the first case, so a fresh process would do no better
		done = ended
	case len(namesWith(p.casesWhenFull, gotree.Passed, gotree.Failed, gotree.Skipped)) > 0:
		// Some cases had ended when the room ran out. The others get a fresh process.
		watched = namesWith(p.casesWhenFull, statuses...)
		done = watched
	case len(namesWith(p.casesWhenFull, gotree.Running)) > 0: // these cases alone used up the room, and would again
		done = lists.Among(ended, namesWith(p.casesWhenFull, gotree.Running))
	default: // the goroutines of paused tests have used up the room
		done = lists.Among(ended, namesWith(p.casesWhenFull, gotree.Paused))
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
	r := run{
		processes:            s.processes,
		skipsUneditedMethods: s.skipsUneditedMethods,
		hasCrashed:           s.hasCrashedOutsideCases,
		testCount:            len(s.tests),
	}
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
			benchmarks.caseCount++
		default:
			tests.caseCount++
		}
	}
	r.overruns = slices.DeleteFunc([]overrun{tests, benchmarks}, func(o overrun) bool { return o.caseCount == 0 })
	r.endedEarly = r.endedEarly || r.hasCrashed || len(r.overruns) > 0
	return r
}
