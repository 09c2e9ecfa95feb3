package gorelease

import (
	"os"
	"regexp"
	"testing"
)

func TestUntestedReleases(t *testing.T) {
	for release, want := range map[string]bool{
		LastTested + ".9": false, LastTested + "rc1": false, "go1.25.3 X:nodwarf5": false,
		"go1.99rc1": true, "go1.99.0 (Red Hat 1.99.0-1.el9)": true, "devel +0123abc": true,
	} {
		if IsUntested(release) != want {
			t.Errorf("%s: want %v", release, want)
		}
	}
}

func TestExampleWorkflowUsesLastTested(t *testing.T) {
	workflow, err := os.ReadFile("../../../examples/github-actions/msgpath.yml")
	if err != nil {
		t.Fatal(err)
	}
	setting := regexp.MustCompile(`GO_RELEASE: *"?([\d.]+)`).FindSubmatch(workflow)
	if setting == nil || "go"+string(setting[1]) != LastTested {
		t.Errorf("the workflow has %q, and the newest tested release is %s", setting, LastTested)
	}
}
