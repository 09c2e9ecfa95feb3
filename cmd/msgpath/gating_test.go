package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestGatingPage runs the commands of docs/gating.md and looks for the output that it shows.
func TestGatingPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/gating.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, printed := t.TempDir(), ""
	for _, block := range codeBlock.FindAllStringSubmatch(string(page), -1) {
		language, text := block[1], block[3]
		if language == "sh" {
			script := exec.CommandContext(t.Context(), "sh", "-e", "-c", text)
			script.Dir = dir
			out, err := script.CombinedOutput()
			if printed = string(out); err != nil {
				t.Fatalf("%v:\n%s\n%s", err, text, printed)
			}
			continue
		}
		for line := range strings.Lines(text) {
			if !strings.Contains(printed, strings.TrimSpace(line)) {
				t.Errorf("the page shows %q, the commands print:\n%s", line, printed)
			}
		}
	}
	if printed == "" {
		t.Error("the page has no command that prints")
	}
}
