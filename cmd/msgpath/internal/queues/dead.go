package queues

import (
	"context"
	"fmt"

	"github.com/msgpath/msgpath/verdict"
)

const maxListedDead = 20 // limits the list in text output; JSON output lists all

// Dead lists the dead messages, which are no longer retried. If ids is not empty, it prints those messages in
// full instead.
func (q *Queues) Dead(ctx context.Context, out *Output, ids []int64) error {
	for _, id := range ids {
		m, err := q.findStuck(ctx, id)
		switch {
		case err != nil:
			return err
		case m.ID == 0:
			out.Code = verdict.ExitFailed
			fmt.Fprintf(out.Stderr, "msgpath: message %d is not dead, but completed or pending, or does not exist\n", id)
		case out.JSON:
			err = m.writeJSON(out.Stdout)
		default:
			err = m.writeText(out.Stdout)
		}
		if err != nil {
			return err
		}
	}
	if len(ids) > 0 {
		return nil
	}
	total, listed := 0, 0
	var firstID int64
	for _, s := range q.statuses {
		total += s.Dead
		for m, err := range q.deadMessages(ctx, s.Queue) {
			if err != nil {
				return err
			}
			if out.JSON {
				if err := m.writeJSON(out.Stdout); err != nil {
					return err
				}
				continue
			}
			if listed == maxListedDead {
				break
			}
			listed++
			if listed == 1 {
				firstID = m.ID
			}
			fmt.Fprintf(out.Stdout, "%d  %s %s, %s on %s, after attempt %d:\n%s\n", m.ID, printable(m.Consumer), m.Queue,
				printable(m.ContentTopic), printable(m.Topic), m.Attempts, wrap("    ", m.lastReason()))
		}
	}
	switch {
	case out.JSON:
	case listed == 0:
		fmt.Fprintln(out.Stdout, "No dead letters.")
	default:
		if total > listed {
			fmt.Fprintf(out.Stdout, "… and %d more; --json lists all\n", total-listed)
		}
		fmt.Fprintf(out.Stdout, "\nHistory and payload of one:\n  msgpath delivery dead %s %d\n"+
			"When the cause is repaired, try them again:\n  msgpath delivery requeue %[1]s --all --reason \"…\"\n"+
			"Or give one up:\n  msgpath delivery discard %[1]s %[2]d --reason \"…\"\n", q.databaseArg, firstID)
	}
	return nil
}
