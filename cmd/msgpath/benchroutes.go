package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/redact"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/routes"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/text/textfile"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/report"
)

// routesCommand counts and times routes.
type routesCommand struct {
	Path []string `placeholder:"PATTERN" help:"Routes, such as http or http/100kB, comma separated; * stands for any characters. Default: all."`
	Runs int      `default:"3" placeholder:"N" help:"Runs of each route with each payload size. Default: 3."`
	Out  string   `default:"out/routes" placeholder:"DIR" help:"Directory for bench.json. Default: out/routes."`
}

// Run measures, writes the result, prints its table, and compares its counts with msgpath.lock.
func (c *routesCommand) Run(ctx context.Context, out *output) error {
	if c.Runs < 1 {
		return fmt.Errorf("--runs must be at least 1, got %d", c.Runs)
	}
	if len(c.Path) == 0 {
		c.Path = []string{"*"}
	}
	lock, err := readBuiltInLock()
	if err != nil {
		return err
	}
	file := filepath.Join(c.Out, "bench.json")
	if err := prepareOutputFile(file); err != nil {
		return fmt.Errorf("--out %s: %w", c.Out, err)
	}
	run := verdict.Record{
		Kind: verdict.Kind, SchemaVersion: verdict.SchemaVersion, MeasuredAt: time.Now().UTC(),
		Environment: routesEnvironment(out.args), Sites: counters.Sites(),
		Settings: lock.Settings, // bytes are compared exactly only if both sides name the same workload
	}
	timed, err := routes.Time(ctx, c.Path, c.Runs, out.stderr)
	if err != nil {
		return err
	}
	run.Append(timed)

	// The result is printed even if the file cannot be written, as when the disk is full.
	var text bytes.Buffer
	writeErr := errors.Join(verdict.WriteJSON(&text, run), textfile.Replace(file, text.Bytes()))
	if invalid := run.FirstInvalidRun(); invalid != nil {
		out.code = verdict.ExitUnusable
		return errors.Join(writeErr, writeInvalidRun(out.stdout, *invalid))
	}
	fmt.Fprintln(out.stdout, report.RouteTimes(run))
	if writeErr == nil {
		fmt.Fprintf(out.stdout, "Data: %s\n\n", file)
	}
	return errors.Join(writeErr, out.printDiff(compareWithLock(lock, run, false, diff.Options{}), "text"))
}

// routesEnvironment describes the machine, the build and the command line args. It leaves out the settings of the
// runtime, because a timed route has its own.
func routesEnvironment(args []string) map[string]string {
	commit, cpu := bench.CommitAndCPU()
	return map[string]string{
		"command": "msgpath " + strings.Join(redact.Args(args), " "), "commit": commit,
		"cpu": cpu, "cores": strconv.Itoa(runtime.NumCPU()),
		"go": runtime.Version(), "goos": runtime.GOOS, "goarch": runtime.GOARCH,
	}
}
