package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// A file that left out its invalid runs would pass a relay that loses messages.
func TestEveryResultFileKeepsInvalidRuns(t *testing.T) {
	const valid = "../../docs/examples/before.json"
	for name, isInvalid := range map[string]func(verdict.Run) bool{
		"one run":   func(r verdict.Run) bool { return r.Name() == "macro zerocopy" && r.Number == 1 },
		"one path":  func(r verdict.Run) bool { return r.Path == "zerocopy" },
		"every run": func(verdict.Run) bool { return true },
	} {
		lossy, err := verdict.ReadFiles(valid)
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range lossy.Runs {
			if isInvalid(r) {
				lossy.Runs[i].Unusable = "node B delivered 29 of 30 messages,\nand logged \"full; dropping\""
			}
		}
		var command pathCommand
		command.Out = t.TempDir()
		if err := command.writeResults(report.Page{Run: lossy}, nil); err != nil {
			t.Fatal(err)
		}
		for _, format := range []string{"bench.json", "bench.csv", "sites.csv", "bench.txt"} {
			file := filepath.Join(command.Out, format)
			for _, args := range [][]string{
				{"gate", file},
				{"gate", "init", file},
				{"lock", file},
				{"diff", valid, file},
				{"diff", file, valid},
				{"report", file},
			} {
				var output strings.Builder
				if code := run(t.Context(), args, &output, &output); code != verdict.ExitUnusable {
					t.Errorf("%s in %s: %q exits with %d, want 3:\n%.300s", name, format, args, code, &output)
				}
			}
		}
	}
}
