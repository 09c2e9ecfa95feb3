package delivery

import (
	"slices"
	"time"
)

// job is a claimed message whose preparer has returned an effect, which is the work that must run in a transaction.
type job[Tx any] struct {
	*Claimed      // a pointer into its batch, because jobs are copied often
	effect        effect[Tx]
	preparedByApp bool // the application's Preparer has run, and would have to run again if the job were released
}

// batchState is a worker's progress through a batch. A message whose preparer or handler is running is in none of its
// slices. Only the worker uses it, except from a call of whenSlow until its stop, when offload may use it instead.
type batchState[Tx any] struct {
	batch[Tx]
	unstarted  []Claimed
	ready      []job[Tx] // prepared, and waiting for a transaction
	outcomes   []Outcome // not yet written to the database
	unbatched  bool      // a shared transaction has failed, so each job gets a transaction of its own
	progressed bool      // an outcome other than a Release has been written
}

// releaseJobs adds outcomes that return jobs to the queue.
func (s *batchState[Tx]) releaseJobs(jobs []job[Tx]) {
	for _, j := range jobs {
		s.outcomes = append(s.outcomes, releaseOutcome(*j.Claimed))
	}
}

// keepPreparedByApp returns the jobs for which the application's Preparer has run. It releases the others, because
// another worker can take those over without repeating any of the application's work.
func (s *batchState[Tx]) keepPreparedByApp(jobs []job[Tx]) (kept []job[Tx]) {
	for i, j := range jobs {
		if j.preparedByApp {
			kept = append(kept, j)
		} else {
			s.releaseJobs(jobs[i : i+1])
		}
	}
	return kept
}

// releaseUnstarted adds outcomes that return the unstarted messages to the queue.
func (s *batchState[Tx]) releaseUnstarted() {
	for _, c := range s.unstarted {
		s.outcomes = append(s.outcomes, releaseOutcome(c))
	}
	s.unstarted = nil
}

// whenSlow watches a call that may be slow. The caller calls stop when that call returns. If that takes longer than
// slowThreshold, whenSlow runs onSlow in a goroutine, and stop then closes callReturned and waits for onSlow.
func whenSlow(onSlow func(callReturned <-chan struct{})) (stop func()) {
	callReturned, onSlowDone := make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(slowThreshold, func() {
		defer close(onSlowDone)
		onSlow(callReturned)
	})
	return func() {
		if !timer.Stop() {
			close(callReturned)
			<-onSlowDone
		}
	}
}

// offload runs while a worker is in a slow call, and keeps that call from delaying the other messages in s. It writes
// the outcomes that are known, and releases the messages for which no Preparer has run, so that any process can claim
// them. The remaining jobs go to the first idle worker of this process, unless the slow call returns first.
func (w *workers[Tx]) offload(s *batchState[Tx], callReturned <-chan struct{}) {
	s.releaseUnstarted()
	s.ready = s.keepPreparedByApp(s.ready)
	if len(s.outcomes) > 0 {
		w.recordMessageTime(slowThreshold) // otherwise the next claim would be just as large
		// After an error the outcomes stay in s, and the worker writes them later.
		if _, err := w.settleAndClaim(s.token, s.outcomes, nil); err == nil {
			s.progressed = s.progressed || slices.ContainsFunc(s.outcomes, isProgress)
			s.outcomes = nil
			w.wakeUp()
		}
	}
	if len(s.ready) == 0 {
		return
	}
	select {
	case w.handover <- batch[Tx]{token: s.token, jobs: s.ready, claimedAt: s.claimedAt, appTime: s.appTime}:
		s.ready = nil
	case <-callReturned:
	}
}

// splitByID separates the job whose message has the given id, if there is one, from the other jobs.
func splitByID[Tx any](jobs []job[Tx], id int64) (found, others []job[Tx]) {
	for _, j := range jobs {
		if j.ID == id {
			found = append(found, j)
		} else {
			others = append(others, j)
		}
	}
	return found, others
}
