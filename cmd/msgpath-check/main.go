// Command msgpath-check is the subcommand "msgpath check" as a standalone program. It links neither libp2p nor a
// database, so it installs quickly in CI.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/cmd/internal/check"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/cmd/internal/usage"
	"github.com/msgpath/msgpath/cmd/internal/version"
	"github.com/msgpath/msgpath/internal/text/escape"
)

// Exit codes that do not come from a verdict.
const (
	exitUsage       = 2
	exitInterrupted = 130
)

const name = "msgpath-check"

const description = "Checks a change to a Go module. This is the same as msgpath check.\n\n" + check.Help

func main() {
	if len(os.Args) > 1 && os.Args[1] == instrument.ToolCommand {
		os.Exit(instrument.Tool(os.Args[2:]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(run(ctx))
}

func run(ctx context.Context) int {
	var command struct {
		check.Command `embed:""`

		Version kong.VersionFlag `help:"Print the version and the commit."`
	}
	parser := kong.Must(&command, kong.Name(name), kong.Description(description), kong.Vars{"version": version.Text(name)})
	if _, err := parser.Parse(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "msgpath: %s\nmsgpath: see msgpath-check --help\n", escape.Text(usage.Explain(err).Error()))
		return exitUsage
	}
	exit, err := command.Execute(ctx, name, os.Stdout, os.Stderr)
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "msgpath: interrupted; no result was written")
		return exitInterrupted
	case err != nil:
		fmt.Fprintln(os.Stderr, "msgpath:", escape.Text(err.Error()))
		return exitUsage
	}
	return exit
}
