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

// state is a queue and what is wrong with it. Its JSON is that of Status.
type state struct {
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

// wrong reports whether somebody must act. Attempts that fail and confirmations that are late do not
// count until their messages are stalled.
func (s state) wrong() bool {
	return s.Dead > 0 || s.Stalled > 0 || s.Cause == delivery.CauseUnaccepted || s.Cause == delivery.CauseNoProcess
}

func (q *Queues) examine(ctx context.Context, s delivery.Status) (state, error) {
	h, err := q.health(ctx, s)
	if err != nil {
		return state{}, err
	}
	st := state{
		Consumer: s.Consumer, Queue: direction(s.Queue), Pending: s.Pending, Retries: s.Retries, Dead: s.Dead, Oldest: s.Oldest.Seconds(),
		Unconfirmed: h.Unconfirmed, Stalled: h.Stalled, Cause: h.Trouble.Cause, Problems: []string{}, // not null in JSON
	}
	say := func(format string, args ...any) { st.Problems = append(st.Problems, fmt.Sprintf(format, args...)) }
	if s.Dead > 0 {
		say("%d dead, no longer retried", s.Dead)
	}
	switch detail := printable(h.Trouble.Detail); {
	case h.Stalled > 0:
		say("%d stalled: %s", h.Stalled, detail)
	case h.Trouble.Cause == delivery.CauseUnconfirmed && h.Unconfirmed > 0:
		say("%d unconfirmed: %s", h.Unconfirmed, detail)
	case detail != "":
		say("%s", detail)
	}
	if s.Retries > 0 && h.Unconfirmed == 0 && h.Trouble.Cause != delivery.CauseFailing {
		first, err := q.Stuck(ctx, s.ID, false, 0, 1)
		if err != nil {
			return state{}, err
		}
		for _, m := range first { // none if it was completed meanwhile
			say("%d will be retried. Message %d: %s", s.Retries, m.ID, describe(s.Queue, m).reason())
		}
	}
	return st, nil
}

// Show prints the queues, a sentence for each problem, and the command to type next.
func (q *Queues) Show(ctx context.Context, out *Output) error {
	table := [][]string{{"consumer", "queue", "pending", "retries", "dead", "oldest", "unconfirmed", "stalled"}}
	var advice strings.Builder
	dead := 0
	for _, s := range q.all {
		st, err := q.examine(ctx, s)
		if err != nil {
			return err
		}
		if dead += s.Dead; st.wrong() {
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
			fmt.Fprintln(&advice, wrap("", title(s.Queue)+": "+p))
		}
	}
	switch {
	case len(q.all) == 0:
		out.Code = verdict.ExitUnexamined
		advice.WriteString("No application has used this database yet.\n")
	case dead > 0:
		fmt.Fprintf(&advice, "\nSee why messages died:\n  msgpath delivery dead %s\n", q.name)
	case advice.Len() == 0:
		advice.WriteString("No message is dead or stalled.\n")
	}
	if out.JSON {
		return nil
	}
	_, err := fmt.Fprintf(out.Stdout, "%s\n%s", verdict.Table(table, 2, false), &advice)
	return err
}
