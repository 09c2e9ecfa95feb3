package queues

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/msgpath/msgpath/verdict"
)

// count is the completed messages of a queue in JSON.
type count struct {
	Consumer   string `json:"consumer"`
	Queue      string `json:"queue"`
	Completed  int64  `json:"completed"`
	Replayable int64  `json:"replayable"`
}

// CountCompleted prints how many messages each queue has completed, and how many of them still have their
// payload. It is no part of Show, because it reads every receipt.
func (q *Queues) CountCompleted(ctx context.Context, out *Output) error {
	if len(q.all) == 0 {
		out.Code = verdict.ExitUnexamined
		fmt.Fprintln(out.Stderr, "msgpath: no application has used this database yet")
		return nil
	}
	table := [][]string{{"consumer", "queue", "completed", "replayable"}}
	for _, s := range q.all {
		all, kept, err := q.Completed(ctx, s.ID)
		if err == nil && out.JSON {
			err = json.NewEncoder(out.Stdout).Encode(count{s.Consumer, direction(s.Queue), all, kept})
		}
		if err != nil {
			return err
		}
		table = append(table, []string{printable(s.Consumer), direction(s.Queue), strconv.FormatInt(all, 10), strconv.FormatInt(kept, 10)})
	}
	if out.JSON {
		return nil
	}
	_, err := fmt.Fprint(out.Stdout, verdict.Table(table, 2, false))
	return err
}
