package queues

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// Requeue makes dead messages due.
func (q *Queues) Requeue(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.again(ctx, out, ids, reason, q.Database.Requeue, "requeued", "it is completed or pending, or does not exist")
}

// Retry makes messages due that wait for their next attempt.
func (q *Queues) Retry(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.again(ctx, out, ids, reason, q.Database.Retry, "retried", "it is completed, due or being attempted, or does not exist")
}

// Discard completes dead messages without effect.
func (q *Queues) Discard(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.again(ctx, out, ids, reason, q.Database.Discard, "discarded", "it is completed or pending, or does not exist")
}

// Replay makes completed messages due.
func (q *Queues) Replay(ctx context.Context, out *Output, ids []int64, reason string) error {
	return q.again(ctx, out, ids, reason, q.Database.Replay, "replayed", "its payload is deleted, or it is pending, or does not exist")
}

// RequeueAll makes all dead messages due.
func (q *Queues) RequeueAll(ctx context.Context, out *Output, reason string) error {
	total := 0
	for _, s := range q.all {
		var ids []int64
		for t, err := range q.dead(ctx, s.Queue) {
			if err != nil {
				return err
			}
			ids = append(ids, t.ID)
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
			fmt.Fprintf(out.Stdout, "%s: %d requeued\n", title(s.Queue), requeued)
		}
		total += requeued
	}
	if total == 0 {
		fmt.Fprintln(out.Stdout, "No dead letters.")
	}
	return nil
}

// again calls act for each message, and prints done or why not. The
// exit code is 1 if act refused a message; unknown says why if nothing is stuck.
func (q *Queues) again(ctx context.Context, out *Output, ids []int64, reason string,
	act func(ctx context.Context, queue int64, ids []int64, reason string) (int, error), done, unknown string,
) error {
	for _, id := range ids {
		n := 0
		for _, s := range q.all { // an id does not say which queue has the message
			found, err := act(ctx, s.ID, []int64{id}, reason)
			if err != nil {
				return err
			}
			n += found
		}
		if n > 0 {
			fmt.Fprintf(out.Stdout, "%d: %s\n", id, done)
			continue
		}
		out.Code = verdict.ExitFailed
		t, err := q.find(ctx, id)
		if err != nil {
			return err
		}
		because := "it is dead: requeue it"
		switch {
		case t.ID == 0:
			because = unknown
		case t.Due.IsZero():
		case done == "retried":
			because = "it is due or being attempted already"
		case done == "discarded":
			because = "it is not dead, and will be retried at " + t.Due.Local().Format(time.DateTime)
		default:
			because = "it will be retried anyway, at " + t.Due.Local().Format(time.DateTime) + `; "msgpath delivery retry" does it now`
		}
		fmt.Fprintf(out.Stdout, "%d: not %s: %s\n", id, done, because)
	}
	return nil
}
