package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/msgpath/msgpath/cmd/internal/gorelease"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
	"github.com/msgpath/msgpath/verdict"
)

type vetCommand struct {
	Packages   []string `arg:"" optional:"" help:"Packages as the go command names them; default ./... ."`
	Tags       []string `help:"Build tags in addition to msgpathcounters, comma separated."`
	JSON       bool     `name:"json" help:"Print the findings and exceptions as JSON."`
	Exceptions bool     `help:"List the declared exceptions with their reasons instead of checking."`
}

// loadingNoticeDelay is how long vet runs before it prints that it is loading the module.
const loadingNoticeDelay = 5 * time.Second

// Run looks for decodes, encodes, hashes and copies that no counter covers, in the module of the working directory.
func (v *vetCommand) Run(ctx context.Context, out *output) error {
	cancelNotice := printAfter(out.stderr, "msgpath: loading the module and what it depends on", loadingNoticeDelay)
	report, err := uncounted.Examine(ctx, uncounted.Options{Patterns: v.Packages, Tags: v.Tags})
	cancelNotice()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return gorelease.Explain(ctx, "", err)
	}
	write := report.WriteText
	switch {
	case v.JSON:
		write = report.WriteJSON
	case v.Exceptions:
		write = report.WriteExceptions
	}
	if err := write(out.stdout); err != nil {
		return err
	}
	out.code = v.summarize(report, out.stderr)
	return nil
}

// printAfter writes line to w after delay, unless cancel is called first. cancel waits for a write in progress, so
// nothing is written after it returns. Call cancel only once.
func printAfter(w io.Writer, line string, delay time.Duration) (cancel func()) {
	printed := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(printed)
		fmt.Fprintln(w, line)
	})
	return func() {
		if !timer.Stop() {
			<-printed
		}
	}
}

// summarize writes to w a summary of report and of what vet looked for, or why nothing was examined. With --exceptions
// it leaves out the summary. It returns the exit code.
func (v *vetCommand) summarize(report uncounted.Report, w io.Writer) int {
	switch {
	case report.Packages == 0:
		fmt.Fprintf(w, "msgpath: no package matches %s\n", strings.Join(v.Packages, " "))
		return verdict.ExitUnexamined
	case v.Exceptions && report.Counts > 0:
		return verdict.ExitOK
	case report.Counts == 0:
		fmt.Fprint(w, noCountersHelp, report.Scope())
		return verdict.ExitUnexamined
	}
	fmt.Fprintf(w, "msgpath: %s\n%s", report.Summary(), report.Scope())
	if len(report.Findings) > 0 {
		return verdict.ExitFailed
	}
	return verdict.ExitOK
}

// noCountersHelp tells the user of a module without counters how to add the first one.
const noCountersHelp = `msgpath: nothing counts here: no function of the module calls package counters.
To begin, require ` + uncounted.CountersPath + ` in go.mod as docs/counters.md shows, declare a site,
and count at one event, say a decode:

	var siteHandler = counters.NewSite("relay.handler")
	...
	err := proto.Unmarshal(data, m)
	if counters.Enabled {
		counters.Decode(r.counts, siteHandler, len(data))
	}

Then msgpath vet lists the events that are not counted yet.
`
