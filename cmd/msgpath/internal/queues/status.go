package queues

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/verdict"
)

// queueState holds the counts and problems of one queue. It is a line of "msgpath delivery status --json".
type queueState struct {
	Cause       delivery.Cause `json:"cause,omitempty"`
	Consumer    string         `json:"consumer"`
	Dead        int            `json:"dead"`
	Oldest      float64        `json:"oldest_seconds"`
	Pending     int            `json:"pending"`
	Problems    []string       `json:"problems"`
	Queue       string         `json:"queue"`
	Retries     int            `json:"retries"`
	Stalled     int            `json:"stalled"`
	Unconfirmed int            `json:"unconfirmed"`
}

// needsAction reports whether an operator must intervene. Failed attempts and late confirmations alone need no action.
// They do once the messages are stalled, which means that they have not advanced for three lease periods.
func (s queueState) needsAction() bool {
	return s.Dead > 0 || s.Stalled > 0 || s.Cause == delivery.CauseUnaccepted || s.Cause == delivery.CauseNoProcess
}

func (q *Queues) readState(ctx context.Context, s delivery.Status) (queueState, error) {
	h, err := q.diagnose(ctx, s)
	if err != nil {
		return queueState{}, err
	}
	st := queueState{
		Consumer: s.Consumer, Queue: direction(s.Queue), Pending: s.Pending, Retries: s.Retries, Dead: s.Dead, Oldest: s.Oldest.Seconds(),
		Unconfirmed: h.Unconfirmed, Stalled: h.Stalled, Cause: h.Trouble.Cause,
		Problems: []string{}, // so that JSON has [] and not null
	}
	addProblem := func(format string, args ...any) { st.Problems = append(st.Problems, fmt.Sprintf(format, args...)) }
	if s.Dead > 0 {
		addProblem("%d dead, no longer retried", s.Dead)
	}
	detail := printable(h.Trouble.Detail)
	switch {
	case h.Stalled > 0:
		addProblem("%d stalled: %s", h.Stalled, detail)
	case h.Trouble.Cause == delivery.CauseUnconfirmed && h.Unconfirmed > 0:
		addProblem("%d unconfirmed: %s", h.Unconfirmed, detail)
	case detail != "":
		addProblem("%s", detail)
	}
	if s.Retries > 0 && h.Unconfirmed == 0 && h.Trouble.Cause != delivery.CauseFailing {
		first, err := q.Stuck(ctx, s.ID, false, 0, 1)
		if err != nil {
			return queueState{}, err
		}
		for _, m := range first { // at most one message; none if all were completed since s was read
			addProblem("%d will be retried. Message %d: %s", s.Retries, m.ID, newStuckMessage(s.Queue, m).lastReason())
		}
	}
	return st, nil
}

// Show prints a table of the queues, a sentence for each problem and, if messages are dead, the command to list them.
func (q *Queues) Show(ctx context.Context, out *Output) error {
	table := [][]string{{"consumer", "queue", "pending", "retries", "dead", "oldest", "unconfirmed", "stalled"}}
	var advice strings.Builder
	dead := 0
	for _, s := range q.statuses {
		st, err := q.readState(ctx, s)
		if err != nil {
			return err
		}
		dead += s.Dead
		if st.needsAction() {
			out.Code = verdict.ExitFailed
		}
		if out.JSON {
			if err := json.NewEncoder(out.Stdout).Encode(st); err != nil {
				return err
			}
		}
		oldest, unconfirmed := "-", "-"
		if s.Pending > 0 {
			oldest = s.Oldest.Round(time.Second).String()
		}
		if s.Outgoing {
			unconfirmed = strconv.Itoa(st.Unconfirmed)
		}
		table = append(table, []string{
			printable(s.Consumer), st.Queue, strconv.Itoa(s.Pending), strconv.Itoa(s.Retries), strconv.Itoa(s.Dead), oldest,
			unconfirmed, strconv.Itoa(st.Stalled),
		})
		for _, p := range st.Problems {
			fmt.Fprintln(&advice, wrap("", queueName(s.Queue)+": "+p))
		}
	}
	switch {
	case len(q.statuses) == 0:
		out.Code = verdict.ExitUnexamined
		advice.WriteString("No application has used this database yet.\n")
	case dead > 0:
		fmt.Fprintf(&advice, "\nSee why messages died:\n  msgpath delivery dead %s\n", q.databaseArg)
	case advice.Len() == 0:
		advice.WriteString("No message is dead or stalled.\n")
	}
	if out.JSON {
		return nil
	}
	_, err := fmt.Fprintf(out.Stdout, "%s\n%s", verdict.Table(table, 2, false), &advice)
	return err
}
