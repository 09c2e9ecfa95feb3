package audit

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/uncounted"
)

// manualBlock returns the code block in the given language from the manual's section on the audit.
func manualBlock(t *testing.T, language string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs/benchmark.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### The audit of the counters")
	block := regexp.MustCompile("(?m)^\n```" + language + "\n(.*)\n```$").FindStringSubmatch(section)
	if block == nil {
		t.Fatalf("the manual has no block of one line in the language %q", language)
	}
	return block[1]
}

func TestManualListsTheDeclarations(t *testing.T) {
	list := exec.CommandContext(t.Context(), "sh", "-c", manualBlock(t, "sh"))
	list.Dir = root
	output, err := list.Output()
	if err != nil || !strings.Contains(string(output), "\nrelay/") {
		t.Fatalf("the command lists no declaration of the relay: %v\n%s", err, output)
	}
	declaration := regexp.MustCompile(`^[\w/.]+:\d+:.*` + uncounted.PassDirective + ` \w`)
	for line := range strings.Lines(string(output)) {
		if !declaration.MatchString(line) || strings.HasPrefix(line, "cmd/msgpath/") {
			t.Errorf("want only the node's declarations, each with a reason: %s", line)
		}
	}
}
