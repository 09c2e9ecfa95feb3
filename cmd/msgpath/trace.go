package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/internal/tool/trace"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// traceCommand shows the message path of any Go program.
type traceCommand struct {
	Event    []string   `placeholder:"EVENT=FUNCTION" sep:"none" help:"Count one more function, as decode=example.org/x.(*Block).UnmarshalSSZ. Repeat for more."`
	MinBytes int        `placeholder:"N" default:"1024" help:"Least size of a buffer that counts. What is signed or verified counts always. Default: ${default}."`
	Events   eventsFlag `help:"List what is counted."`

	Go     traceGo     `cmd:"" passthrough:"" help:"Run go build, install, run or test so that the programs are traced. Such a program writes NAME.PID.trace into its working directory, or into the folder MSGPATH_TRACE; off turns that off."`
	Report traceReport `cmd:"" help:"Show what traced programs did to their messages, and which work they could spare."`
}

// eventsFlag prints the list of events in place of running a command.
type eventsFlag bool

// BeforeReset prints the list and ends.
func (eventsFlag) BeforeReset(app *kong.Kong, _ kong.Vars) error {
	fmt.Fprint(app.Stdout, trace.Events)
	app.Exit(0)
	return nil
}

type traceGo struct {
	Args []string `arg:"" name:"command" help:"The go command with its flags."`
}

// Run runs the go command. If that runs programs, their ledgers follow.
func (g *traceGo) Run(ctx context.Context, all *commands, out *output) error {
	options := trace.Options{Events: all.Trace.Event, MinBytes: all.Trace.MinBytes, Stdout: out.stdout, Stderr: out.stderr}
	switch folder := os.Getenv("MSGPATH_TRACE"); {
	case !trace.RunsPrograms(g.Args) || folder == "off":
	case folder == "":
		folder, err := os.MkdirTemp("", "msgpath-traces-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(folder)
		options.Folder = folder
	default:
		if info, err := os.Stat(folder); err != nil || !info.IsDir() {
			return fmt.Errorf("MSGPATH_TRACE=%s is no folder: create it, or name another", folder)
		}
		options.Folder = folder
	}
	began := time.Now()
	code, err := trace.Go(ctx, g.Args, options)
	if err != nil {
		return err
	}
	out.code = code
	if options.Folder == "" {
		return nil
	}
	shown := false
	files := trace.Traces(options.Folder)
	for i, file := range files {
		if info, err := os.Stat(file); err != nil || info.ModTime().Before(began) {
			continue // of an earlier command
		}
		record, err := verdict.ReadFiles(file)
		if err != nil {
			return err
		}
		if record.Runs[0].Unusable != "" && (shown || i < len(files)-1) {
			continue // a program without messages among others
		}
		shown = true
		fmt.Fprintln(out.stdout)
		if err := verdict.WriteLedger(out.stdout, []string{traceName(file)}, []verdict.Record{record}, false); err != nil {
			return err
		}
	}
	if !shown && code == 0 {
		fmt.Fprintf(out.stderr, "msgpath: there is no ledger: %s\n", noTrace)
	}
	return nil
}

// noTrace says why a traced program may have written none.
const noTrace = "a program writes a trace once it works on a buffer of --min-bytes or more, and if it can write to the folder"

// traceName returns the name of a trace without its folder and ending.
func traceName(file string) string { return strings.TrimSuffix(filepath.Base(file), ".trace") }

// traceReport shows what traced programs did to their messages.
type traceReport struct {
	Traces []string `arg:"" name:"trace" help:"Files that traced programs wrote. Several stand side by side: nodes, or before and after a change."`
	Chains bool     `help:"Print the calls that led to each event too, and leave nothing out."`
	JSON   bool     `help:"Print the result in JSON, as msgpath schema describes it."`
	HTML   string   `placeholder:"FILE" help:"Write a page too."`
}

// Run prints the ledger of some traces, or writes them in another form.
func (t *traceReport) Run(out *output) error {
	var names []string
	var traces []verdict.Record
	var all verdict.Record // with a run for each trace
	for _, file := range t.Traces {
		trace, err := verdict.ReadFiles(file)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s", err, noTrace)
		} else if err != nil {
			return err
		}
		if !trace.IsTrace() {
			return fmt.Errorf("%s is no trace: msgpath report shows it", file)
		}
		all.Append(trace)
		traces, names = append(traces, trace), append(names, traceName(file))
	}
	page := report.Page{Run: all}
	out.code = page.ExitCode()
	if t.HTML != "" {
		var text bytes.Buffer
		if err := report.WriteHTML(&text, page); err != nil {
			return err
		}
		if err := replaceFile(t.HTML, text.Bytes()); err != nil {
			return err
		}
	}
	if t.JSON {
		return verdict.WriteJSON(out.stdout, all)
	}
	return verdict.WriteLedger(out.stdout, names, traces, t.Chains)
}
