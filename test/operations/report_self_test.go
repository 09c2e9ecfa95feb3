package operations

import (
	"errors"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	p := plan{
		seed: 17, shape: "line", nodes: make([]nodePlan, 3), links: []link{{1, 0}, {2, 1}},
		steps: []step{{op: opRestart, node: 1}},
	}
	c, err := newCluster(t, p)
	if err != nil {
		t.Fatal(err)
	}
	c.journal.begin(opRestart)
	c.members[0].options.Logger.Info("unrelated")
	c.members[2].options.Logger.Warn("peer lost", "peer", c.members[1].id)
	report := c.report(errors.Join(errors.Join(problemf(2, "lacks messages"))))
	for _, want := range []string{
		"seed 17 failed", "n2 lacks messages", "line of 3 nodes, dialing [n1>n0 n2>n1]", "1. restart: n1", "step 1: restart",
		`msg="peer lost" peer=n1`, "make operations FIRST=17 SEEDS=1",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in:\n%s", want, report)
		}
	}
	if strings.Contains(report, "unrelated") {
		t.Errorf("the log of a node without a problem is in:\n%s", report)
	}
}
