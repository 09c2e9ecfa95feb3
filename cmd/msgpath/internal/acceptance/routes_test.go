package acceptance

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestCheckRoutes(t *testing.T) {
	c := newCheckout(t)
	t.Setenv("TMPDIR", t.TempDir()) // for the output of a failure
	longRise := "WORSE: " + strings.Repeat("very ", maxMessageLength) + "much"
	for _, tt := range []struct{ name, body, outcome, evidence string }{
		{"a saving", `t.Attr("comparison-passed", "BETTER: less")`, verdict.CriterionPass, "against routes.lock, BETTER: less"},
		{"a rise", `t.Attr("comparison-failed", "` + longRise + `"); t.Fail()`, verdict.CriterionFail, longRise + lockAdvice},
		{
			"two rises", `t.Attr("comparison-failed", "WORSE: a"); t.Attr("comparison-failed", "WORSE: b"); t.Fail()`,
			verdict.CriterionFail, "WORSE: a; also WORSE: b",
		},
		{"a skip", `t.Skip()`, verdict.CriterionFail, "no test has compared the routes"},
		{
			"a lost message", `t.Fatal("lost")`, verdict.CriterionFail,
			"lost; to repeat it run go test -short -count=1 -tags=msgpathcounters " + routesPackage + " -run TestRoutes",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expect(t, checkRoutesWith(t, c, tt.body), tt.outcome, tt.evidence)
		})
	}
}

// checkRoutesWith checks the routes of c, after giving TestRoutes the statements in body.
func checkRoutesWith(t *testing.T, c checkout, body string) result {
	tests := testFile(goodTest + "func TestRoutes(t *testing.T) { " + body + " }")
	c.write(t, routesPackage+"/p_test.go", "//go:build msgpathcounters\n\n"+tests)
	return c.checkRoutes(t.Context(), io.Discard)
}

func TestFailureNamesItsRoute(t *testing.T) {
	c := newCheckout(t)
	t.Setenv("TMPDIR", t.TempDir()) // for the output of a failure
	const gossipPasses = `t.Run("gossip/100B", func(*testing.T) {}); `
	outbox := func(body string) string { return `t.Run("outbox/100kB", func(t *testing.T) { ` + body + ` })` }
	for _, tt := range []struct{ name, body, want string }{
		{"a damaged payload", outbox(`t.Fatal("altered")`), `^the route outbox/100kB failed: .* altered; .* make race`},
		{"a crash", outbox(`go panic("bug"); select {}`), `^the route outbox/100kB failed: .* panic: bug; `},
		{
			"a write and its symptom", outbox(`defer t.Attr("shared-write", "modified by Add"); t.Fatal("altered")`),
			`^the route outbox/100kB failed: modified by Add; the whole output is in [^;]+$`,
		},
		{"a failure after the routes", `t.Fatal("damaged lock")`, `^\S+: TestRoutes failed: .* damaged lock; `},
	} {
		got := checkRoutesWith(t, c, gossipPasses+tt.body)
		if got.outcome != verdict.CriterionFail || !regexp.MustCompile(tt.want).MatchString(got.evidence) {
			t.Errorf("%s: got %+v, want a failure with %s", tt.name, got, tt.want)
		}
	}
}
