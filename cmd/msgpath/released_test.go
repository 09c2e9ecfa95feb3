package main

import (
	"io"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/internal/testutil/commandline"
)

func TestReleasedCommandLines(t *testing.T) {
	// A parser remembers the flags that it has seen, so each line gets its own.
	fresh := func(c *commands) *kong.Kong {
		parser, err := newParser(t.Context(), c, &output{stdout: io.Discard, stderr: io.Discard})
		if err != nil {
			t.Fatal(err)
		}
		parser.Exit = func(int) {} // after --version
		return parser
	}
	commandline.Check(t, "msgpath", func(args []string) error {
		var c commands
		_, err := fresh(&c).Parse(c.deprecated.rewrite(args, io.Discard))
		return err
	}, fresh(new(commands)))
}
