package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
	"github.com/msgpath/msgpath/internal/base/probe"
	"github.com/msgpath/msgpath/internal/process/command"
)

const (
	countersFlag  = "-tags=msgpathcounters"
	module        = "github.com/msgpath/msgpath/"
	routesPackage = module + "cmd/msgpath/internal/routes"
)

// Remedy says what to do about a Finding.
const Remedy = "Remove that work, count its bytes, or declare it at its line, for vet too: " + uncounted.PassDirective + " reason"

// A Report is the result of an audit.
type Report struct {
	Routes   int       // how many were audited; at least one
	Findings []Finding // sorted by their first line
}

// Names reports whether a finding names the given line of file.
func (r Report) Names(file string, line int) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool {
		return slices.Contains(slices.Concat(f.Calls...), probe.Line{File: file, Number: line})
	})
}

// Run audits the checkout in dir, whose [NodePackages] are node. Go's build cache and test cache decide what is
// compiled and run again.
func Run(ctx context.Context, dir string, node []string) (Report, error) {
	return run(ctx, dir, routesPackage, node)
}

func run(ctx context.Context, dir, routesPath string, node []string) (Report, error) {
	s, err := load(ctx, dir, routesPath, node)
	if err != nil {
		return Report{}, err
	}
	routes, err := s.runRoutes(ctx)
	if err != nil {
		return Report{}, err
	}
	return Report{Routes: len(routes), Findings: s.judge(routes)}, nil
}

// runRoutes runs TestAudit in a build with probes, and returns the routes that it has printed.
func (s *source) runRoutes(ctx context.Context) ([]probe.Route, error) {
	scratch, err := os.MkdirTemp("", "msgpath-audit-*") // the caches depend on the content of an overlay, not on its place
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	overlay, err := gotree.SaveOverlay(scratch, s.probed)
	if err != nil {
		return nil, err
	}
	env := []string{"GOGC=400"} // saves the compiler and the linker a quarter of their time
	output, err := command.Output(ctx, s.dir, env, "go", "test", countersFlag, overlay, "-vet=off", "-ldflags=-w",
		"-v", "-json=false", "-run=^TestAudit$", "-skip=", s.routes)
	return readOutput(string(output), err)
}

// readOutput returns the routes in the output of go test, whose error is testErr. It fails unless TestAudit has run to
// its end.
func readOutput(output string, testErr error) ([]probe.Route, error) {
	routes, log, err := probe.ReadRoutes(output)
	switch {
	case err != nil:
		return nil, err
	case testErr != nil && !strings.Contains(log, "=== RUN"): // the build has failed
		return nil, testErr
	case testErr != nil || !strings.Contains(log, "--- PASS: TestAudit "):
		return nil, fmt.Errorf("TestAudit has not passed: %.400s", strings.Join(strings.Fields(log), " "))
	case len(routes) == 0:
		return nil, errors.New("TestAudit has printed no route")
	}
	return routes, nil
}
