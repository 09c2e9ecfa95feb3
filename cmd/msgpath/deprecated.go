package main

//lint:file-ignore SA1019 Deprecated commands are built on deprecated functions.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/textfile"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// deprecated is the grammar of the hidden commands and flags that keep earlier releases' command
// lines working. It is merged into commands by name. Its tags:
//
//	use:  the replacement, printed as a warning
//	gone: what to do instead; there is no counterpart, and the command fails
//	as:   the flag of "msgpath bench" that gets this flag's value
type deprecated struct {
	BenchLimits    limitsAlias      `cmd:"" use:"msgpath bench limits"`
	BenchScale     scaleAlias       `cmd:"" use:"msgpath bench scale"`
	BenchTransport transportAlias   `cmd:"" use:"msgpath bench transport"`
	Baseline       baselineAlias    `cmd:"" use:"msgpath report RUN -o FILE.md"`
	Performance    performanceAlias `cmd:"" use:"msgpath bench limits --markdown"`

	Bench struct {
		Filter  filterAlias `cmd:"" use:"msgpath bench light"`
		Archive struct {
			Archive, Batch, Messages, Rows, Pruned, Runs, Seed, Folder, Out string
		} `cmd:"" gone:"run msgpath bench micro --archive NAME for the cost of a message with each archive"`
		Sync struct {
			Sizes, Runs, Seed, Out string
		} `cmd:"" gone:"run MSGPATH_SLOW_TESTS=1 go test -run=NONE -bench=. ./storesync/... in a checkout of msgpath"`
		Recover struct {
			Messages, Profile, Runs, Seed, Path, Hash, Out string
		} `cmd:"" gone:"run go test -run=Sync ./node in a checkout of msgpath, which tests recovery without timing it"`
	} `cmd:""`

	Overhead struct {
		Dir            string `short:"C"`
		Command, Pairs string
	} `cmd:"" name:"prove-zero overhead" gone:"run msgpath prove-zero to prove that production builds carry no counters"`

	Gate struct {
		Check struct {
			Strict bool `use:"limits without warn and optional"`
		} `cmd:""`
		Ratchet struct {
			All    bool    `gone:"run msgpath gate init RUN for new limits of memory"`
			Margin float64 `use:"msgpath gate ratchet without it; counts have no margin"`
		} `cmd:""`
	} `cmd:""`

	Lock lockCheck `cmd:""`

	Report struct {
		SVG   string `name:"svg" use:"--pictures"`
		Scale string `gone:"run msgpath bench scale, which writes its own report.html"`
	} `cmd:""`
}

// option adds the deprecated grammar to a parser.
func (d *deprecated) option() kong.Option {
	return kong.PostBuild(func(parser *kong.Kong) error {
		old, err := kong.New(d, kong.NoDefaultHelp())
		if err == nil {
			mergeHidden(parser.Model.Node, old.Model.Node)
		}
		return err
	})
}

func mergeHidden(into, from *kong.Node) {
	for _, flag := range from.Flags {
		flag.Hidden = true
		into.Flags = append(into.Flags, flag)
	}
	for _, child := range from.Children {
		if i := slices.IndexFunc(into.Children, func(n *kong.Node) bool { return n.Name == child.Name }); i >= 0 {
			mergeHidden(into.Children[i], child)
			continue
		}
		child.Parent, child.Hidden, child.Help = into, true, "This command "+deprecation(child.Tag)+"."
		into.Children = append(into.Children, child)
	}
}

func deprecation(tag *kong.Tag) string {
	if tag.Has("gone") {
		return "was removed: " + tag.Get("gone")
	}
	return "is deprecated: use " + tag.Get("use")
}

// rewrite handles the former subcommands of prove-zero, which the parser would take for packages.
func (*deprecated) rewrite(args []string, stderr io.Writer) []string {
	if len(args) < 2 || args[0] != "prove-zero" {
		return args
	}
	switch args[1] {
	case "proof":
		fmt.Fprintln(stderr, "msgpath: prove-zero proof is deprecated: use msgpath prove-zero")
		return slices.Concat(args[:1], args[2:])
	case "overhead":
		return slices.Concat([]string{"prove-zero overhead"}, args[2:])
	}
	return args
}

// apply warns of what is deprecated in a command line, refuses what has no counterpart, and
// passes the rest on to the current commands.
func (d *deprecated) apply(parsed *kong.Context, c *commands, stderr io.Writer) error {
	for _, part := range parsed.Path {
		var name string
		var tag *kong.Tag
		switch {
		case part.Command != nil:
			name, tag = part.Command.Path(), part.Command.Tag
		case part.Flag != nil:
			name, tag = "--"+part.Flag.Name, part.Flag.Tag
		default:
			continue
		}
		if tag.Has("gone") {
			return errors.New(name + " " + deprecation(tag))
		}
		if tag.Has("use") {
			fmt.Fprintln(stderr, "msgpath:", name, deprecation(tag))
		}
	}

	for _, number := range []**int{&c.Bench.Path.Messages, &c.Bench.Path.Warmup} {
		if *number != nil && **number == -1 { // the former spelling of the default
			*number = nil
		}
	}
	c.Report.Pictures = cmp.Or(c.Report.Pictures, d.Report.SVG)
	d.applyToGate(&c.Gate.Check)
	if d.Lock.Check != "" {
		parsed.Selected().Target = reflect.ValueOf(&d.Lock).Elem() // runs in place of lockCommand
	}
	if c.Report.Out == "-" {
		fmt.Fprintln(stderr, "msgpath: --output - is deprecated: use --output FILE.html")
		parsed.Selected().Target = reflect.ValueOf(new(reportToStdout)).Elem()
	}
	return nil
}

// applyToGate also takes YAML arguments for budgets, which is what a shell makes of --budget *.yaml.
func (d *deprecated) applyToGate(g *gateCheckCommand) {
	var runs []string
	for _, name := range g.Runs {
		if ext := filepath.Ext(name); ext == ".yaml" || ext == ".yml" {
			g.Budget = append(g.Budget, name)
		} else {
			runs = append(runs, name)
		}
	}
	g.Runs, g.strict = runs, d.Gate.Check.Strict
}

type reportToStdout struct{}

// Run prints the HTML page.
func (reportToStdout) Run(c *commands, out *output) error {
	page, err := c.Report.buildPage()
	if dir := c.Report.Pictures; err == nil && dir != "" {
		err = errors.Join(os.MkdirAll(dir, 0o755), report.WritePictures(dir, page))
	}
	if err != nil {
		return err
	}
	out.code = page.ExitCode()
	return report.WriteHTML(out.stdout, page)
}

type lockCheck struct {
	Check string `use:"msgpath diff LOCK RUN, which passes when counts fall"`
}

// Run prints the lines in which a lock file differs from that of a run, and fails on any.
func (l *lockCheck) Run(c *commands, out *output) error {
	if len(c.Lock.Runs) == 0 || c.Lock.Out != "-" {
		return errors.New("--check needs a RUN and takes no --output")
	}
	locked, lockErr := readText(l.Check)
	run, runErr := readRuns(c.Lock.Runs)
	if err := errors.Join(lockErr, runErr); err != nil {
		return err
	}
	var measured strings.Builder
	if err := verdict.WriteLock(&measured, withoutLaterSeries(evidence.Check(run), string(locked))); err != nil {
		return out.reportInvalidRun(err)
	}
	text := "Counts are those of " + l.Check + "."
	if lines := verdict.CompareLock(string(locked), measured.String()); len(lines) > 0 {
		out.code, text = verdict.ExitFailed, strings.Join(lines, "\n")
		fmt.Fprintf(out.stderr, "msgpath: counts differ from %s; to accept them, run msgpath lock RUN -o %[1]s\n", l.Check)
	}
	_, err := fmt.Fprintln(out.stdout, text)
	return err
}

// withoutLaterSeries removes the valid runs on Waku's network and in a line from a run, if the lock
// is older than they are. A run that has no others stays whole.
func withoutLaterSeries(run verdict.Record, lock string) verdict.Record {
	if strings.Contains(lock, verdict.WakuSuffix) || strings.Contains(lock, verdict.LineSuffix) || evidence.Require(run) != nil {
		return run
	}
	if older := run.Only(func(s verdict.Series, _ int) bool { return !s.IsWaku() && !s.IsLine() }); len(older.Runs) > 0 {
		return older
	}
	return run
}

// suiteAlias is part of each command that became a benchmark suite of "msgpath bench".
type suiteAlias struct{}

func (suiteAlias) needsCounters() bool { return true }

// measure runs a suite and saves its bench.json as file. The suite's own files go to a directory
// next to it, where they cannot replace the results of "msgpath bench all".
func (suiteAlias) measure(ctx context.Context, parsed *kong.Context, out *output, file string, args ...string) error {
	if err := prepareOutputFile(file); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	args = slices.Concat([]string{"bench"}, args, []string{"--out=" + file + ".d"})
	for _, part := range parsed.Path {
		if flag := part.Flag; flag != nil && flag.Tag.Has("as") {
			args = append(args, fmt.Sprintf("--%s=%v", flag.Tag.Get("as"), flag.Target))
		}
	}
	if out.code = run(ctx, args, out.stdout, out.stderr); out.code == exitUsage || out.code == exitInterrupted {
		return nil
	}
	result, err := os.ReadFile(filepath.Join(file+".d", "bench.json"))
	if err != nil {
		return err
	}
	return textfile.Replace(file, result)
}

// pathFlags translates the values of a flag that selected variants into --path flags.
func pathFlags(flag string, values []string, patterns map[string]string) (args []string, err error) {
	for _, value := range values {
		if patterns[value] == "" {
			return nil, fmt.Errorf("%s %q has no counterpart: choose from %s", flag, value, strings.Join(slices.Sorted(maps.Keys(patterns)), ", "))
		}
		args = append(args, "--path="+patterns[value])
	}
	return args, nil
}

type limitsAlias struct {
	suiteAlias
	Out      string `default:"out/limits"`
	Pairs    int    `as:"runs"`
	Messages int    `as:"messages"`
	Dir      string `gone:"run TMPDIR=DIR msgpath bench limits"`
	Micro    int    `gone:"run msgpath bench limits --messages N, which applies to micro and macro"`
	Alone    int    `gone:"run msgpath bench limits, which does not measure a receiver alone"`
	Module   string
}

func (a *limitsAlias) Run(ctx context.Context, parsed *kong.Context, out *output) error {
	if a.Module != "" && a.Module != "none" {
		return errors.New("--module was removed: run msgpath bench limits, which does not measure the cost of counting")
	}
	return a.measure(ctx, parsed, out, filepath.Join(a.Out, "limits.json"), "limits")
}

type scaleAlias struct {
	suiteAlias
	Out   string `default:"out/scale"`
	Runs  int    `as:"runs"`
	Seed  uint64 `as:"seed"`
	Only  []string
	Quick bool
}

func (a *scaleAlias) Run(ctx context.Context, parsed *kong.Context, out *output) error {
	args, err := pathFlags("--only", a.Only, map[string]string{
		"messages": "messages=*", "payload": "payload-bytes=*", "window": "window=*",
		"topics": "topics=*", "peers": "peers=*", "gomaxprocs": "processors=*",
	})
	if err != nil {
		return fmt.Errorf("%w; for archives run msgpath bench micro --archive NAME, for small messages msgpath bench scale --profile 1kB@100", err)
	}
	if a.Quick {
		args = append(args, fmt.Sprint("--messages=", bench.DefaultMessages/10))
	}
	return a.measure(ctx, parsed, out, filepath.Join(a.Out, "scale.json"), append([]string{"scale"}, args...)...)
}

type transportAlias struct {
	suiteAlias
	Out      string `default:"out/transport.json"`
	Runs     int    `as:"runs"`
	Messages int    `as:"messages"`
	Profile  string `as:"profile"`
	Markdown bool   `as:"markdown"`
	JSON     bool   `name:"json" gone:"run msgpath bench transport --json=-, which prints the runs and not their ratios"`
	From     string
	Option   []string
}

func (a *transportAlias) needsCounters() bool { return a.From == "" }

func (a *transportAlias) Run(ctx context.Context, parsed *kong.Context, out *output) error {
	if a.From != "" {
		return out.printSuite("transport", a.From, a.Markdown)
	}
	args, err := pathFlags("--option", a.Option, map[string]string{
		"none": "defaults-again", "security": "security=*", "transport": "transport=*", "muxer window": "muxer-window=*",
		"idontwant threshold": "idontwant=*", "outbound queue": "outbound-queue=*", "validate queue": "validate-queue=*",
		"validate workers": "validate-workers=*", "validator": "validator=*", "gogc": "gogc=*", "memory limit": "memory-limit=*",
	})
	if err != nil {
		return err
	}
	if len(args) > 0 {
		args = append(args, "--path=defaults")
	}
	return a.measure(ctx, parsed, out, a.Out, append([]string{"transport"}, args...)...)
}

type filterAlias struct {
	suiteAlias
	Out      string `default:"out"`
	Messages int    `as:"messages"`
	Runs     int    `as:"runs"`
	Seed     uint64 `as:"seed"`
	Peers    []string
}

func (a *filterAlias) Run(ctx context.Context, parsed *kong.Context, out *output) error {
	args, err := pathFlags("--peers", a.Peers, map[string]string{
		"0": "light-peers=0", "1": "light-peers=1", "5": "light-peers=5", "20": "light-peers=20",
	})
	if slices.Equal(a.Peers, []string{"0"}) {
		err = errors.New("--peers 0 compares nothing: add 1, 5 or 20")
	}
	if err != nil {
		return fmt.Errorf("%w, or run msgpath bench all --light-peers N", err)
	}
	if len(args) > 0 {
		args = append(args, "--path=light-peers=0")
	}
	return a.measure(ctx, parsed, out, filepath.Join(a.Out, "filter.json"), append([]string{"light"}, args...)...)
}

// printSuite prints the ratios of a suite from a saved result, or nothing if file is "".
func (out *output) printSuite(suite, file string, markdown bool) error {
	if file == "" {
		return nil
	}
	run, err := readRuns([]string{file})
	if err != nil {
		return fmt.Errorf("%w; measure again with msgpath bench %s", err, suite)
	}
	plans, ran := bench.Plans(), run.Series()
	plan := plans[slices.IndexFunc(plans, func(p bench.Plan) bool { return p.Name == suite })]
	ratios := verdict.JudgeRatios(run, slices.DeleteFunc(plan.Ratios, func(r verdict.Ratio) bool {
		return !slices.Contains(ran, r.Of) || !slices.Contains(ran, r.By)
	}))
	if len(ratios) == 0 {
		return fmt.Errorf("%s has none of the variants that msgpath bench %s compares; measure again with that command", file, suite)
	}
	if code := verdict.RatioExitCode(run, ratios); code != verdict.ExitFailed { // a document may show a missed goal
		out.code = cmp.Or(out.code, code)
	}
	if markdown {
		fmt.Fprintf(out.stdout, "\n## msgpath bench %s\n\n", suite)
	}
	return verdict.WriteRatios(out.stdout, ratios, markdown)
}

type baselineAlias struct {
	Result        string `arg:""`
	Filter, Plots string
}

// Run prints a run as a Markdown document, which fails only if the run is invalid.
func (a *baselineAlias) Run(out *output) error {
	run, err := readRuns([]string{a.Result})
	if err != nil {
		return err
	}
	page := report.Page{Run: run}
	if page.ExitCode() == verdict.ExitUnusable {
		out.code = verdict.ExitUnusable
	}
	if err := report.WriteMarkdown(out.stdout, page); err != nil {
		return err
	}
	if a.Plots != "" {
		fmt.Fprintf(out.stdout, "\n![Counts](%s/counts.svg)\n\n![Throughput](%[1]s/throughput.svg)\n", a.Plots)
	}
	return out.printSuite("light", a.Filter, true)
}

type performanceAlias struct {
	Limits                  string `arg:""`
	Peers, Transport, Scale string
	Plots, Link             string `gone:"run msgpath report RUN -o FILE.md --pictures DIR"`
}

// Run prints the tables of benchmark suites as Markdown.
func (a *performanceAlias) Run(out *output) error {
	if a.Limits == "" {
		return errors.New("give the result of msgpath bench limits")
	}
	return errors.Join(
		out.printSuite("limits", a.Limits, true), out.printSuite("peers", a.Peers, true),
		out.printSuite("transport", a.Transport, true), out.printSuite("scale", a.Scale, true),
	)
}
