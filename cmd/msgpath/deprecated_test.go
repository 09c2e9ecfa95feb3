package main

import (
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/scripttest"
)

func TestDeprecatedBaselineLinksCharts(t *testing.T) {
	var text strings.Builder
	code := run(t.Context(), []string{"baseline", "../../docs/examples/before.json", "--plots", "charts"}, &text, &text)
	if code != 0 || !strings.Contains(text.String(), "](charts/") {
		t.Errorf("exit code %d, want 0 and a link into charts/:\n%s", code, &text)
	}
}

func TestDeprecatedChecksPassOnFilesOfFirstRelease(t *testing.T) {
	const dir = "../../test/compat/stored/testdata/c9d9362/"
	for _, args := range [][]string{
		{"lock", dir + "bench-2.json", "--check", dir + "msgpath.lock"},
		{"gate", dir + "bench-2.json", "--strict", "--budget", "counts"},
	} {
		var text strings.Builder
		if code := run(t.Context(), args, &text, &text); code != 0 {
			t.Errorf("msgpath %v: exit code %d\n%s", args, code, &text)
		}
	}
}

func TestDeprecatedSuites(t *testing.T) {
	testutil.Slow(t)
	if !counters.Enabled {
		t.Skip("needs the tag msgpathcounters")
	}
	testscript.Run(t, testscript.Params{
		Files:               []string{"testdata/deprecated-suites.txtar"},
		RequireExplicitExec: true,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": scripttest.Exits},
	})
}
