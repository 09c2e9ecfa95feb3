package delivery

import (
	"slices"
	"time"
)

// job is a message that is prepared, and has an effect to run in a transaction.
type job[Tx any] struct {
	*Claimed      // a pointer into its batch, because jobs are copied often
	effect        effect[Tx]
	preparedByApp bool // the application's Preparer has run for the message, and would run again after a release
}

// batchState is a worker's progress through a batch. It leaves out the messages whose preparer or handler is running.
// It belongs to the worker, except between a call of whenSlow and its stop, when offload may use it.
type batchState[Tx any] struct {
	batch[Tx]
	unstarted  []Claimed
	ready      []job[Tx] // prepared, and waiting for a transaction
	outcomes   []Outcome // not written yet
	unbatched  bool      // each job has a transaction of its own
	progressed bool      // an outcome for which isProgress holds has been written
}

// releaseJobs adds outcomes that return jobs to the queue.
func (s *batchState[Tx]) releaseJobs(jobs []job[Tx]) {
	for _, j := range jobs {
		s.outcomes = append(s.outcomes, releaseOutcome(*j.Claimed))
	}
}

// keepPreparedByApp returns the jobs with preparedByApp. It releases the others, which any worker can start
// again at no cost.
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

// whenSlow calls slow in a goroutine if stop is not called within slowThreshold. If slow has been called, stop
// closes the channel returned, and waits for slow.
func whenSlow(slow func(returned <-chan struct{})) (stop func()) {
	returned, ended := make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(slowThreshold, func() {
		defer close(ended)
		slow(returned)
	})
	return func() {
		if !timer.Stop() {
			close(returned)
			<-ended
		}
	}
}

// offload takes the other messages away from a worker that is in a slow call, so that the call does not delay them.
// It writes their outcomes, and releases those that no Preparer has run for, so that any process can claim them. Jobs
// with preparedByApp go to the first idle worker of this process, unless the slow call returns first.
func (w *workers[Tx]) offload(s *batchState[Tx], returned <-chan struct{}) {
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
	case <-returned:
	}
}

// splitByID returns the job with an id, if there is one, and the others.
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
