package main

import (
	"context"

	"github.com/msgpath/msgpath/cmd/internal/check"
)

type checkCommand struct{ check.Command }

// Run compares the working tree with its base.
func (c *checkCommand) Run(ctx context.Context, out *output) (err error) {
	out.code, err = c.Execute(ctx, "msgpath check", out.stdout, out.stderr)
	return err
}
