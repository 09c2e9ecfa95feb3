package delivery

import (
	"slices"
	"time"
)

// job is a message that is prepared, and has something to write.
type job[Tx any] struct {
	*Claimed // in its batch; jobs are copied often
	effect   effect[Tx]
	costly   bool // a Preparer of the application has worked for it, and would do so again if it were given back
}

// hand is what a worker has of a claim, besides the messages that are in the application. It belongs to the
// worker, except between watch and its stop.
type hand[Tx any] struct {
	batch[Tx]
	waiting  []Claimed // not begun
	ready    []job[Tx] // wait for a transaction
	outcomes []Outcome // wait to be written
	apart    bool      // each job has a transaction of its own
	progress bool      // an outcome that advances is written
}

// giveBack releases jobs.
func (h *hand[Tx]) giveBack(jobs []job[Tx]) {
	for _, j := range jobs {
		h.outcomes = append(h.outcomes, release(*j.Claimed))
	}
}

// sift releases the jobs that anybody can begin again at no cost, and returns the others.
func (h *hand[Tx]) sift(jobs []job[Tx]) (costly []job[Tx]) {
	for i, j := range jobs {
		if j.costly {
			costly = append(costly, j)
		} else {
			h.giveBack(jobs[i : i+1])
		}
	}
	return costly
}

// releaseWaiting releases the messages that are not begun.
func (h *hand[Tx]) releaseWaiting() {
	for _, c := range h.waiting {
		h.outcomes = append(h.outcomes, release(c))
	}
	h.waiting = nil
}

// watch calls slow in a goroutine if stop is not called within overtime. stop closes returned, and waits for slow.
func watch(slow func(returned <-chan struct{})) (stop func()) {
	returned, ended := make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(overtime, func() {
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

// relieve empties the hand of a worker that is in a slow call, so that the call delays no other message. Outcomes
// are written, and what has cost nothing yet goes back to the queue, where every process finds it. Costly jobs
// go to the first idle worker of this process, unless the call returns first.
func (w *workers[Tx]) relieve(h *hand[Tx], returned <-chan struct{}) {
	h.releaseWaiting()
	if h.ready = h.sift(h.ready); len(h.outcomes) > 0 {
		w.learn(overtime) // or the next claim would be as large
		// After an error the worker writes them with its own.
		if _, err := w.exchange(h.token, h.outcomes, nil); err == nil {
			h.progress, h.outcomes = h.progress || slices.ContainsFunc(h.outcomes, advances), nil
			w.wakeUp()
		}
	}
	if len(h.ready) == 0 {
		return
	}
	select {
	case w.handover <- batch[Tx]{token: h.token, jobs: h.ready, began: h.began, took: h.took}:
		h.ready = nil
	case <-returned:
	}
}

// split returns the job with an id, if there is one, and the others.
func split[Tx any](jobs []job[Tx], id int64) (found, others []job[Tx]) {
	for _, j := range jobs {
		if j.ID == id {
			found = append(found, j)
		} else {
			others = append(others, j)
		}
	}
	return found, others
}
