package acceptance

import (
	"io"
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
			tests := testFile(goodTest + "func TestRoutes(t *testing.T) { " + tt.body + " }")
			c.write(t, routesPackage+"/p_test.go", "//go:build msgpathcounters\n\n"+tests)
			expect(t, c.checkRoutes(t.Context(), io.Discard), tt.outcome, tt.evidence)
		})
	}
}
