package main

import (
	"io"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/internal/testutil/commandline"
)

func TestReleasedCommandLines(t *testing.T) {
	node := func() *kong.Kong {
		return kong.Must(new(flags), kong.Vars{"version": ""}, kong.Writers(io.Discard, io.Discard), kong.Exit(func(int) {}))
	}
	archive := func() *kong.Kong { return kong.Must(new(archiveCommands)) }
	commandline.Check(t, "relaynode", func(args []string) error {
		parser := node()
		if isArchiveCommand(args) {
			parser = archive()
		}
		_, err := parser.Parse(args)
		return err
	}, node(), archive())
}
