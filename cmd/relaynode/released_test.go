package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/internal/testutil/commandline"
)

func TestReleasedCommandLines(t *testing.T) {
	config := filepath.Join(t.TempDir(), "node.toml") // must exist, because the parser reads it
	if err := os.WriteFile(config, []byte("sync = true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := func() *kong.Kong {
		return kong.Must(new(flags), kong.Vars{"version": ""}, kong.Writers(io.Discard, io.Discard), kong.Exit(func(int) {}))
	}
	archive := func() *kong.Kong { return kong.Must(new(archiveCommands)) }
	client := func() *kong.Kong { return kong.Must(new(clientCommands)) }
	dev := func() *kong.Kong {
		return kong.Must(new(struct {
			Dev devFlags `cmd:""`
		}))
	}
	commandline.Check(t, "relaynode", func(args []string) error {
		parser := node
		switch {
		case isArchiveCommand(args):
			parser = archive
		case isClientCommand(args):
			parser = client
		case len(args) > 0 && args[0] == "dev":
			parser = dev
		}
		if i := slices.Index(args, "--config=."); i >= 0 {
			args[i] = "--config=" + config
		}
		_, err := parser().Parse(args)
		return err
	}, node(), archive(), client(), dev())
}
