package main

import (
	"context"

	"github.com/msgpath/msgpath/cmd/internal/check"
)

type checkCommand struct{ check.Command }

// Help returns the text that kong prints after the summary in msgpath check --help.
func (*checkCommand) Help() string { return check.Help }

// Run compares the working tree with the base commit.
func (c *checkCommand) Run(ctx context.Context, out *output) (err error) {
	out.code, err = c.Execute(ctx, "msgpath check", out.stdout, out.stderr)
	return err
}
