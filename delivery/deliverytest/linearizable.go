package deliverytest

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/msgpath/msgpath/delivery"
)

// operation is a worker's attempt to claim or to complete one message. It is the input of leaseModel, whose output is
// Claimed.Attempt for a claim, and for a completion whether the worker still owned the lease.
type operation struct {
	message int64
	worker  int64 // the Claim.Token that the worker uses
	settle  bool  // true if the worker tries to complete the message, false if it claims it
}

// leaseState is the state of one message in the sequential specification.
type leaseState struct {
	worker    int64 // token of the last claim
	attempts  int
	completed bool
}

// leaseModel is the sequential specification for the linearizability check. A claim is valid only for a message that
// is not completed, and increments the message's attempts. Only the worker that claimed it last can complete it.
var leaseModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		partIndex := make(map[int64]int)
		for _, o := range history {
			id := o.Input.(operation).message
			if _, ok := partIndex[id]; !ok {
				partIndex[id] = len(parts)
				parts = append(parts, nil)
			}
			parts[partIndex[id]] = append(parts[partIndex[id]], o)
		}
		return parts
	},
	Init: func() any { return leaseState{} },
	Step: func(state, input, output any) (bool, any) {
		before, in := state.(leaseState), input.(operation)
		if !in.settle {
			after := leaseState{worker: in.worker, attempts: before.attempts + 1}
			return !before.completed && output == after.attempts, after
		}
		ownsLease := !before.completed && before.worker == in.worker
		if ownsLease {
			before.completed = true
		}
		return output == ownsLease, before
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v: %v", input, output) },
}

// exerciseCompletedOnce has workers claim and complete messages concurrently, with leases so short that the workers
// often lose them. It checks that each message was completed by the last worker that claimed it.
func exerciseCompletedOnce[Tx any](q *queue[Tx]) {
	const messages, workers = 40, 4
	q.putNew(entries(messages)...)
	start := time.Now()
	var mu sync.Mutex
	var history []porcupine.Operation
	completed := 0
	record := func(worker int, in operation, calledAt time.Duration, out any) {
		mu.Lock()
		defer mu.Unlock()
		history = append(history, porcupine.Operation{
			ClientId: worker, Input: in, Call: int64(calledAt), Output: out, Return: int64(time.Since(start)),
		})
		if out == true {
			completed++
		}
	}
	countCompleted := func() int {
		mu.Lock()
		defer mu.Unlock()
		return completed
	}
	work := func(worker int) error {
		for countCompleted() < messages {
			if time.Since(start) > waitTimeout {
				return fmt.Errorf("%d of %d messages are completed after %v", countCompleted(), messages, waitTimeout)
			}
			token := newToken()
			calledAt := time.Since(start)
			var claimed []delivery.Claimed
			err := q.db.Transact(q.Context(), func(tx Tx) (err error) {
				lease := time.Duration(rand.IntN(3)) * time.Millisecond
				claimed, err = q.db.Claim(q.Context(), tx, q.id,
					delivery.Claim{Token: token, Limit: 3, Lease: lease + instantLease})
				return err
			})
			if err != nil {
				return err
			}
			for _, c := range claimed {
				record(worker, operation{message: c.ID, worker: token}, calledAt, c.Attempt)
			}
			for _, c := range claimed {
				calledAt := time.Since(start)
				ownsLease := false
				err := q.db.Transact(q.Context(), func(tx Tx) error {
					held, err := q.db.Hold(q.Context(), tx, token, []int64{c.ID})
					ownsLease = len(held) == 1
					if err != nil {
						return err
					}
					return q.db.Settle(q.Context(), tx, token, []delivery.Outcome{{ID: c.ID, Action: delivery.Done}})
				})
				if err != nil {
					return err
				}
				record(worker, operation{message: c.ID, worker: token, settle: true}, calledAt, ownsLease)
			}
		}
		return nil
	}
	var wait sync.WaitGroup
	for w := range workers {
		wait.Go(func() {
			if err := work(w); err != nil {
				q.Errorf("worker %d: %v", w, err)
			}
		})
	}
	wait.Wait()
	if !porcupine.CheckOperations(leaseModel, history) {
		q.Errorf("no order of these operations explains what the workers saw: %v", history)
	}
	lostLeases := 0
	for _, o := range history {
		if o.Output == false {
			lostLeases++
		}
	}
	q.Logf("%d operations, %d lost leases", len(history), lostLeases)
}
