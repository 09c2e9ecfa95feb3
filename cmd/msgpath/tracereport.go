package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/text/textfile"
	"github.com/msgpath/msgpath/internal/trace/analysis"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// traceLocationHint is added to messages about a missing trace file.
const traceLocationHint = "a traced program writes NAME.PID.trace when it starts, into the directory MSGPATH_TRACE or else its working directory"

// A traceFile is the content of a trace file. The file is read only once, because the traced program may still be
// writing it.
type traceFile struct {
	name   string // without directory and extension
	data   []byte
	record verdict.Record
}

func readTraces(files []string, settings trace.Settings) (all []traceFile, err error) {
	for _, file := range files {
		t := traceFile{name: strings.TrimSuffix(filepath.Base(file), ".trace")}
		if t.data, err = textfile.Read(file); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w: %s", err, traceLocationHint)
		} else if err != nil {
			return nil, err
		}
		if t.record, err = verdict.ReadFilesFunc(func(string) ([]byte, error) { return t.data, nil }, file); err != nil {
			return nil, err
		}
		if !t.record.IsTrace() {
			return nil, fmt.Errorf("%s is no trace: msgpath report shows it", file)
		}
		settings.MarkAccepted(t.record.Findings)
		all = append(all, t)
	}
	return all, nil
}

// analyze parses the trace for its call stacks and their source file names, which t.record does not have.
func (t traceFile) analyze() (*analysis.Trace, error) {
	if analysis.IsBinary(t.data) {
		return analysis.Read(t.data)
	}
	text, err := textfile.DecodeWithLogs(t.data)
	if err != nil {
		return nil, err
	}
	return analysis.Read(text)
}

// traceReportCommand shows what traced programs did to their messages.
type traceReportCommand struct {
	Traces []string `arg:"" name:"trace" help:"Files that traced programs wrote, or are still writing, or directories of them. Several stand side by side: nodes, or before and after a change."`
	Chains bool     `help:"Print the call stacks too, and leave nothing out."`
	JSON   bool     `xor:"format" help:"Print the result in JSON, as msgpath schema describes it."`
	Bench  bool     `xor:"format" help:"Print Go benchmark lines, for benchstat."`
	HTML   string   `placeholder:"FILE" help:"Also write an HTML report to this file."`
	Pprof  string   `placeholder:"FILE" help:"Write counts and bytes by call stack too, for go tool pprof."`
}

// Run prints the report of the traces, or writes them in the formats that the flags select.
func (t *traceReportCommand) Run(all *commands, out *output) error {
	if all.Trace.Per != "" || len(all.Trace.Event) > 0 || all.Trace.MinBytes != 0 {
		defer fmt.Fprintln(out.stderr, "msgpath: --per, --event and --min-bytes do not change a report: give them to msgpath trace before go build")
	}
	settings, err := all.Trace.settings()
	if err != nil {
		return err
	}
	traces, err := readTraces(inputFiles(t.Traces), settings)
	if err != nil {
		return err
	}
	var page report.Page // page.Run collects the runs of all traces
	var names []string
	var records []verdict.Record
	for _, t := range traces {
		page.Run.Append(t.record)
		names = append(names, t.name)
		records = append(records, t.record)
	}
	out.code = page.ExitCode()
	err = errors.Join(
		writeIfNamed(t.HTML, func(w io.Writer) error { return writeTracePage(w, page, traces) }),
		writeIfNamed(t.Pprof, func(w io.Writer) error { return writeTraceProfile(w, traces) }))
	switch {
	case err != nil:
		return err
	case t.JSON:
		return verdict.WriteJSON(out.stdout, page.Run)
	case t.Bench:
		for _, r := range records {
			err = errors.Join(err, trace.WriteBenchmarks(out.stdout, r))
		}
		return err
	}
	return verdict.WriteLedger(out.stdout, names, records, t.Chains)
}

// writeIfNamed replaces the named file with what write produces. It does nothing if name is "".
func writeIfNamed(name string, write func(io.Writer) error) error {
	if name == "" {
		return nil
	}
	var text bytes.Buffer
	if err := write(&text); err != nil {
		return err
	}
	return textfile.Replace(name, text.Bytes())
}

func writeTracePage(w io.Writer, page report.Page, traces []traceFile) error {
	for _, t := range traces {
		shown := report.Trace{Name: t.name, Record: t.record}
		if stacks, err := t.analyze(); err == nil { // fails for a trace in JSON, which has no file names
			shown.Source = trace.SourceLines(stacks)
		}
		page.Traces = append(page.Traces, shown)
	}
	return report.WriteHTML(w, page)
}

func writeTraceProfile(w io.Writer, traces []traceFile) error {
	var all []*analysis.Trace
	for _, t := range traces {
		stacks, err := t.analyze()
		if err != nil {
			return fmt.Errorf("--pprof: %s is not the file that the program wrote: give that one", t.name)
		}
		all = append(all, stacks)
	}
	return analysis.WriteProfile(w, all)
}
