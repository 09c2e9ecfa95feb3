package queues

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// Requeue schedules the dead messages among ids for another attempt. A dead message is no longer retried.
func (q *Queues) Requeue(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.applyToEach(ctx, out, ids, reason, q.Database.Requeue, "requeued",
		"it is completed or pending, or does not exist")
}

// Retry lets the messages among ids that wait for a later attempt be attempted at once.
func (q *Queues) Retry(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.applyToEach(ctx, out, ids, reason, q.Database.Retry, "retried",
		"it is completed, due or being attempted, or does not exist")
}

// Discard marks the dead messages among ids as completed, without processing them.
func (q *Queues) Discard(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.applyToEach(ctx, out, ids, reason, q.Database.Discard, "discarded",
		"it is completed or pending, or does not exist")
}

// Replay schedules the completed messages among ids to be processed again.
func (q *Queues) Replay(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.applyToEach(ctx, out, ids, reason, q.Database.Replay, "replayed",
		"its payload is deleted, or it is pending, or does not exist")
}

// RequeueAll is Requeue for all dead messages.
func (q *Queues) RequeueAll(ctx context.Context, out *Output, reason string) error {
	total := 0
	for _, s := range q.statuses {
		var ids []int64
		for m, err := range q.deadMessages(ctx, s.Queue) {
			if err != nil {
				return err
			}
			ids = append(ids, m.ID)
		}
		requeued := 0
		for page := range slices.Chunk(ids, pageSize) {
			n, err := q.Database.Requeue(ctx, s.ID, page, reason)
			if err != nil {
				return err
			}
			requeued += n
		}
		if requeued > 0 {
			fmt.Fprintf(out.Stdout, "%s: %d requeued\n", queueName(s.Queue), requeued)
		}
		total += requeued
	}
	if total == 0 {
		fmt.Fprintln(out.Stdout, "No dead letters.")
	}
	return nil
}

// applyToEach calls action for each of ids. If action changed the message, it prints pastTense, such as "requeued".
// Otherwise it prints why not, and sets the exit code to 1. whyIfNotStuck is that explanation if findStuck does not
// find the message, that is, if the message is completed, has not been attempted, or does not exist.
func (q *Queues) applyToEach(ctx context.Context, out *Output, ids []int64, reason string,
	action func(ctx context.Context, queue int64, ids []int64, reason string) (int, error),
	pastTense, whyIfNotStuck string,
) error {
	for _, id := range ids {
		n := 0
		for _, s := range q.statuses { // an id does not say which queue has the message
			changed, err := action(ctx, s.ID, []int64{id}, reason)
			if err != nil {
				return err
			}
			n += changed
		}
		if n > 0 {
			fmt.Fprintf(out.Stdout, "%d: %s\n", id, pastTense)
			continue
		}
		out.Code = verdict.ExitFailed
		m, err := q.findStuck(ctx, id)
		if err != nil {
			return err
		}
		why := "it is dead: requeue it"
		switch {
		case m.ID == 0:
			why = whyIfNotStuck
		case m.Due.IsZero(): // the message is dead
		case pastTense == "retried":
			why = "it is due or being attempted already"
		case pastTense == "discarded":
			why = "it is not dead, and will be retried at " + m.Due.Local().Format(time.DateTime)
		default:
			why = "it will be retried anyway, at " + m.Due.Local().Format(time.DateTime) + `; "msgpath delivery retry" does it now`
		}
		fmt.Fprintf(out.Stdout, "%d: not %s: %s\n", id, pastTense, why)
	}
	return nil
}
