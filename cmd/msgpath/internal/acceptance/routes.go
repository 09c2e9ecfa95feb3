package acceptance

import (
	"context"
	"io"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
)

// routesPackage has the test that compares the work on other routes, such as light push, with routes.lock.
const routesPackage = "./cmd/relaynode/internal/routes"

// The test of routesPackage reports its comparison with testing.T.Attr, under one of these keys. Each value is a
// verdict of msgpath diff with its sentence.
const (
	routesPassedKey = "comparison-passed"
	routesFailedKey = "comparison-failed"
)

// sharedWriteKey is the key under which a route reports the error of relay.Relay.SharingError.
const sharedWriteKey = "shared-write"

// routesTest has a subtest for each route and payload size, such as outbox/100B. It stops at the first that fails.
const routesTest = "TestRoutes"

// checkRoutes runs the test of routesPackage. It passes only if that test has compared the routes with their lock.
func (c checkout) checkRoutes(ctx context.Context, progress io.Writer) result {
	log := &testLog{buildFlags: []string{"-tags=msgpathcounters"}}
	tests := c.runTests(ctx, progress, log, []string{routesPackage})
	passed, failed := log.attributes(routesPassedKey), log.attributes(routesFailedKey)
	switch {
	case len(failed) > 0:
		return lockFailure(failed...)
	case tests.outcome == verdict.CriterionNotRun:
		return notRun("the routes of routes.lock did not run: %s", tests.evidence)
	case tests.outcome == verdict.CriterionFail:
		return keepOutput(ctx, progress, log, nameFailedRoute(log, tests))
	case len(passed) == 0:
		return fail("%s: no test has compared the routes with routes.lock: look for a skipped test", routesPackage)
	}
	return pass("%s%s", routesEvidencePrefix, strings.Join(passed, statementSeparator))
}

// nameFailedRoute adds the name of the failed route in log to failure, if there is such a route. If that route has
// found a write to a shared message, the write replaces the evidence of failure. The test's first message may be only a
// symptom then, and the writer is known, so the advice on data races would mislead.
func nameFailedRoute(log *testLog, failure result) result {
	route := log.unpassedSubtest(routesTest)
	if route == "" {
		return failure
	}
	cause := failure.evidence
	if writes := log.attributes(sharedWriteKey); len(writes) > 0 {
		cause = writes[0]
	}
	return fail("the route %s failed: %s", route, cause)
}

// routesEvidencePrefix precedes the statements of the routes in the evidence of a criterion that has passed.
const routesEvidencePrefix = "against routes.lock, "

// RouteSavings returns the statements of c that report less work than routes.lock records, or nil if there are none.
func RouteSavings(c verdict.Criterion) []string {
	_, list, _ := strings.Cut(c.Evidence, routesEvidencePrefix)
	if !strings.HasPrefix(list, outcome.VerdictBetter) {
		return nil
	}
	return strings.Split(list, statementSeparator)
}
