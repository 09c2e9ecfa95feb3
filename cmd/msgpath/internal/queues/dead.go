package queues

import (
	"context"
	"fmt"

	"github.com/msgpath/msgpath/verdict"
)

const shownDead = 20 // dead messages in a list for people

// Dead lists the dead messages, or shows the given ones whole.
func (q *Queues) Dead(ctx context.Context, out *Output, ids []int64) error {
	for _, id := range ids {
		t, err := q.find(ctx, id)
		switch {
		case err != nil:
			return err
		case t.ID == 0:
			out.Code = verdict.ExitFailed
			fmt.Fprintf(out.Stderr, "msgpath: message %d is not dead, but completed or pending, or does not exist\n", id)
		case out.JSON:
			err = t.writeJSON(out.Stdout)
		default:
			err = t.write(out.Stdout)
		}
		if err != nil {
			return err
		}
	}
	if len(ids) > 0 {
		return nil
	}
	total, listed, first := 0, 0, int64(0)
	for _, s := range q.all {
		total += s.Dead
		for t, err := range q.dead(ctx, s.Queue) {
			if err != nil {
				return err
			}
			if out.JSON {
				if err := t.writeJSON(out.Stdout); err != nil {
					return err
				}
				continue
			}
			if listed == shownDead {
				break
			}
			if listed++; listed == 1 {
				first = t.ID
			}
			fmt.Fprintf(out.Stdout, "%d  %s %s, %s on %s, after attempt %d:\n%s\n", t.ID, printable(t.Consumer), t.Queue,
				printable(t.ContentTopic), printable(t.Topic), t.Attempts, wrap("    ", t.reason()))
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
			"Or give one up:\n  msgpath delivery discard %[1]s %[2]d --reason \"…\"\n", q.name, first)
	}
	return nil
}
