package main

import (
	"context"
	"errors"
	"strings"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/queues"
)

type deliveryCommand struct {
	Status    deliveryStatusCommand    `cmd:"" help:"Show all queues and their problems. Exit code 1 if there are any."`
	Dead      deliveryDeadCommand      `cmd:"" help:"List dead letters, which are no longer retried. With an id, show history and payload."`
	Requeue   deliveryRequeueCommand   `cmd:"" help:"Retry dead letters."`
	Replay    deliveryReplayCommand    `cmd:"" help:"Handle or publish completed messages again."`
	Retry     deliveryRetryCommand     `cmd:"" help:"Retry waiting messages at once."`
	Discard   deliveryDiscardCommand   `cmd:"" help:"Give up dead letters. Later copies of them are still duplicates."`
	Completed deliveryCompletedCommand `cmd:"" help:"Count completed messages, including discarded ones. Reads all receipts."`
}

// deliveryDatabase is the argument and the flag that select an application's database and its queues.
type deliveryDatabase struct {
	Database string `arg:"" help:"sqlite:FILE or postgres://USER@HOST/DATABASE (best with the password in PGPASSWORD or ~/.pgpass)."`
	Consumer string `placeholder:"NAME" help:"Only the queues of this consumer. Default: all."`
}

// withQueues opens the database, calls run with its queues, and copies the resulting exit code to out.
func (d deliveryDatabase) withQueues(ctx context.Context, out *output, json bool, run func(*queues.Queues, *queues.Output) error) error {
	q, err := queues.Open(ctx, d.Database, d.Consumer)
	if err != nil {
		return err
	}
	defer q.Close()
	result := queues.Output{Stdout: out.stdout, Stderr: out.stderr, JSON: json}
	err = q.Run(&result, run)
	out.code = result.Code
	return err
}

type deliveryStatusCommand struct {
	deliveryDatabase
	JSON bool `name:"json" help:"Write JSON, an object for each queue."`
}

// Run prints the queues and their problems.
func (c *deliveryStatusCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, c.JSON, func(q *queues.Queues, o *queues.Output) error { return q.Show(ctx, o) })
}

type deliveryDeadCommand struct {
	deliveryDatabase
	IDs  []int64 `arg:"" optional:"" name:"id" help:"Show these messages with history and payload, including those that are still being retried."`
	JSON bool    `name:"json" help:"Write JSON, an object for each message."`
}

// Run lists the dead letters, or shows the messages in c.IDs with their history and payload.
func (c *deliveryDeadCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, c.JSON, func(q *queues.Queues, o *queues.Output) error { return q.Dead(ctx, o, c.IDs) })
}

// operatorReason is the value of --reason: why an operator changes the state of messages.
type operatorReason string

// Validate rejects a blank reason. Kong calls it while parsing the flags.
func (r operatorReason) Validate() error {
	if strings.TrimSpace(string(r)) == "" {
		return errors.New("is empty, and you will want to know later")
	}
	return nil
}

type deliveryRequeueCommand struct {
	deliveryDatabase
	IDs    []int64        `arg:"" optional:"" name:"id" help:"Ids of dead letters."`
	All    bool           `help:"Requeue all dead letters."`
	Reason operatorReason `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run schedules dead letters for another attempt.
func (c *deliveryRequeueCommand) Run(ctx context.Context, out *output) error {
	if c.All == (len(c.IDs) > 0) {
		return errors.New("want ids of dead letters, or --all")
	}
	return c.withQueues(ctx, out, false, func(q *queues.Queues, o *queues.Output) error {
		if c.All {
			return q.RequeueAll(ctx, o, string(c.Reason))
		}
		return q.Requeue(ctx, o, c.IDs, string(c.Reason))
	})
}

type deliveryReplayCommand struct {
	deliveryDatabase
	IDs    []int64        `arg:"" name:"id" help:"Ids of completed messages. Their effects are repeated."`
	Reason operatorReason `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run schedules completed messages to be handled or published again.
func (c *deliveryReplayCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, false, func(q *queues.Queues, o *queues.Output) error { return q.Replay(ctx, o, c.IDs, string(c.Reason)) })
}

type deliveryRetryCommand struct {
	deliveryDatabase
	IDs    []int64        `arg:"" name:"id" help:"Ids of messages that have failed or were postponed."`
	Reason operatorReason `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run makes the messages in c.IDs due at once, so that their next attempt does not wait for the backoff.
func (c *deliveryRetryCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, false, func(q *queues.Queues, o *queues.Output) error { return q.Retry(ctx, o, c.IDs, string(c.Reason)) })
}

type deliveryDiscardCommand struct {
	deliveryDatabase
	IDs    []int64        `arg:"" name:"id" help:"Ids of dead letters."`
	Reason operatorReason `required:"" placeholder:"WHY" help:"Kept in the history of each message."`
}

// Run marks dead letters as completed, without handling or publishing them.
func (c *deliveryDiscardCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, false, func(q *queues.Queues, o *queues.Output) error { return q.Discard(ctx, o, c.IDs, string(c.Reason)) })
}

type deliveryCompletedCommand struct {
	deliveryDatabase
	JSON bool `name:"json" help:"Write JSON, an object for each queue."`
}

// Run counts the completed messages.
func (c *deliveryCompletedCommand) Run(ctx context.Context, out *output) error {
	return c.withQueues(ctx, out, c.JSON, func(q *queues.Queues, o *queues.Output) error {
		return q.CountCompleted(ctx, o)
	})
}
