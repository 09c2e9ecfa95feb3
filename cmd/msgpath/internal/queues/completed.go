package queues

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/msgpath/msgpath/verdict"
)

// completedCounts is the JSON form of one row that CountCompleted prints.
type completedCounts struct {
	Consumer   string `json:"consumer"`
	Queue      string `json:"queue"`
	Completed  int64  `json:"completed"`
	Replayable int64  `json:"replayable"`
}

// CountCompleted prints how many messages each queue has completed, and how many of them still have their payload.
// Show omits these counts, because they require reading the permanent record (the receipt) of every message.
func (q *Queues) CountCompleted(ctx context.Context, out *Output) error {
	if len(q.statuses) == 0 {
		out.Code = verdict.ExitUnexamined
		fmt.Fprintln(out.Stderr, "msgpath: no application has used this database yet")
		return nil
	}
	table := [][]string{{"consumer", "queue", "completed", "replayable"}}
	for _, s := range q.statuses {
		completed, replayable, err := q.Completed(ctx, s.ID)
		if err == nil && out.JSON {
			err = json.NewEncoder(out.Stdout).Encode(completedCounts{s.Consumer, direction(s.Queue), completed, replayable})
		}
		if err != nil {
			return err
		}
		table = append(table, []string{printable(s.Consumer), direction(s.Queue), strconv.FormatInt(completed, 10), strconv.FormatInt(replayable, 10)})
	}
	if out.JSON {
		return nil
	}
	_, err := fmt.Fprint(out.Stdout, verdict.Table(table, 2, false))
	return err
}
