package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// traceCommand shows how often any Go program decodes, hashes, encodes and copies each message.
type traceCommand struct {
	Per      string     `placeholder:"FUNCTION" help:"Count per call of this function, for example main.handle or relay.(*Topic).validate. Benchmarks need none: there a message is an iteration."`
	Event    []string   `placeholder:"EVENT=FUNCTION" sep:"none" help:"Count one more function, for example decode=example.org/x.(*Block).UnmarshalSSZ. Repeat for more."`
	MinBytes int        `placeholder:"N" help:"Ignore events smaller than N bytes, except signatures, their checks, allocations and system calls. Default: 64."`
	Accept   []string   `placeholder:"FINDING" sep:"none" help:"Mark a finding as intended, by the id that the report prints. Repeat for more."`
	Settings string     `placeholder:"FILE" help:"Read per, events, min-bytes, allocations and accept from this file; flags override it or add to it. Default: the nearest msgpath-trace.yaml, up to the repository's root."`
	Events   eventsFlag `help:"List what is counted."`

	Go     traceGoCommand     `cmd:"" passthrough:"" help:"Run go build, install, run or test so that the programs are traced. Such a program writes NAME.PID.trace into its working directory, or into the directory MSGPATH_TRACE; with MSGPATH_TRACE=off it writes none. Other go commands run unchanged."`
	Make   traceMakeCommand   `cmd:"" passthrough:"" help:"Run make so that the go commands in its recipes are traced, through GOFLAGS."`
	Report traceReportCommand `cmd:"" help:"Show what traced programs did to their messages, and which work is redundant."`
}

// settings reads the settings file, if there is one, and applies the flags to its values.
func (t *traceCommand) settings() (s trace.Settings, err error) {
	if name := cmp.Or(t.Settings, trace.FindSettings(".")); name != "" {
		if s, err = trace.ReadSettings(name); err != nil {
			return s, err
		}
	}
	s.Per = cmp.Or(t.Per, s.Per)
	s.MinBytes = cmp.Or(t.MinBytes, s.MinBytes)
	s.Events = slices.Concat(t.Event, s.Events)
	for _, id := range t.Accept {
		s.Accept = append(s.Accept, trace.Acceptance{Finding: id})
	}
	return s, nil
}

// eventsFlag is the --events flag, which prints the list of counted events instead of running a command.
type eventsFlag bool

// BeforeReset is a kong hook. It prints the list of events and exits.
func (eventsFlag) BeforeReset(app *kong.Kong, _ kong.Vars) error {
	fmt.Fprint(app.Stdout, instrument.Events)
	app.Exit(0)
	return nil
}

type traceGoCommand struct {
	Args []string `arg:"" name:"command" help:"The go command with its flags."`
}

// Run runs the go command with tracing. If the command runs programs, as go test does, Run then prints their reports.
func (g *traceGoCommand) Run(ctx context.Context, all *commands, out *output) error {
	reportOut := out.stdout
	if trace.PrintsJSON(g.Args, os.Getenv("GOFLAGS")) {
		reportOut = out.stderr
	}
	return all.Trace.run(out, reportOut, trace.RunsPrograms(g.Args), func(o trace.Options) (int, error) {
		if dir, builds := trace.BuildDir(g.Args); builds {
			if err := trace.Verify(ctx, o, dir); err != nil {
				return 0, err
			}
		}
		return trace.Go(ctx, g.Args, o)
	})
}

type traceMakeCommand struct {
	Args []string `arg:"" optional:"" name:"target" help:"The arguments of make."`
}

// Run runs make, and reports on the programs that it ran.
func (m *traceMakeCommand) Run(ctx context.Context, all *commands, out *output) error {
	return all.Trace.run(out, out.stdout, true, func(o trace.Options) (int, error) {
		if err := trace.Verify(ctx, o, "."); err != nil {
			return 0, err
		}
		return trace.Make(ctx, m.Args, o)
	})
}

// run calls command, which runs go or make, with the trace options. If runsPrograms is set, run then writes to
// reportOut a report of each trace file that has appeared meanwhile.
func (t *traceCommand) run(out *output, reportOut io.Writer, runsPrograms bool, command func(trace.Options) (int, error)) error {
	settings, err := t.settings()
	if err != nil {
		return err
	}
	options := trace.Options{Settings: settings, Stdout: out.stdout, Stderr: out.stderr}
	switch folder := os.Getenv("MSGPATH_TRACE"); {
	case !runsPrograms || folder == "off":
	case folder == "":
		folder, err := os.MkdirTemp("", "msgpath-traces-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(folder)
		options.Folder = folder
	default:
		if info, err := os.Stat(folder); err != nil || !info.IsDir() {
			return fmt.Errorf("MSGPATH_TRACE=%s is no directory: create it, or name another", folder)
		}
		options.Folder = folder
	}
	earlier := trace.Traces(options.Folder)
	if out.code, err = command(options); err != nil || options.Folder == "" {
		return err
	}
	files := slices.DeleteFunc(trace.Traces(options.Folder), func(file string) bool { return slices.Contains(earlier, file) })
	if len(files) == 0 && out.code == 0 {
		fmt.Fprintf(out.stderr, "msgpath: there is no report: %s\n", traceLocationHint)
	}
	return showTraces(out, reportOut, files, settings)
}

// showTraces prints the report of each trace file. A trace has messages if its work can be counted per benchmark
// iteration or per call of the --per function. If any trace has messages, showTraces skips the test binaries whose
// traces have none. If a skipped trace has only copies, allocations and system calls, it is taken to come from a
// package without benchmarks, and its file is removed.
func showTraces(out *output, reportOut io.Writer, files []string, settings trace.Settings) error {
	traces, err := readTraces(files, settings)
	hasMessages := func(t traceFile) bool {
		return t.record.Runs[0].Unit == verdict.UnitIteration || t.record.Runs[0].Messages > 0
	}
	isMessageWork := func(c verdict.Chain) bool {
		kind := event.Of(c.Event)
		return kind != event.Copy && !kind.IsCost()
	}
	for i, t := range traces {
		isTest := strings.HasSuffix(t.record.Settings["program"], ".test")
		if hasMessages(t) || !isTest || !slices.ContainsFunc(traces, hasMessages) {
			out.code = cmp.Or(out.code, report.Page{Run: t.record}.ExitCode()) // keep a failure of go or make
			fmt.Fprintln(reportOut)
			err = errors.Join(err, verdict.WriteLedger(reportOut, []string{t.name}, []verdict.Record{t.record}, false))
		} else if !slices.ContainsFunc(t.record.Chains, isMessageWork) {
			err = errors.Join(err, os.Remove(files[i]))
		}
	}
	return err
}
