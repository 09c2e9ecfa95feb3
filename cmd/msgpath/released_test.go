package main

import (
	"io"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/commandline"
)

func TestReleasedCommandLines(t *testing.T) {
	var c commands
	parser, err := newParser(t.Context(), &c, &output{stdout: io.Discard, stderr: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	parser.Exit = func(int) {} // after --version
	commandline.Check(t, "msgpath", func(args []string) error {
		_, err := parser.Parse(c.deprecated.rewrite(args, io.Discard))
		return err
	}, parser)
}
