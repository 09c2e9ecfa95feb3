//go:build msgpathcounters

package routes

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

func TestManualProfilesARoute(t *testing.T) {
	testutil.Slow(t)
	const repository = "../../../.."
	page, err := os.ReadFile(filepath.Join(repository, "docs/performance.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)### The profile of a route\n.*?```sh\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the manual has no commands that profile a route")
	}
	commands := exec.CommandContext(t.Context(), "sh", "-ec", string(block[1]))
	commands.Dir = repository
	commands.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	output, err := commands.CombinedOutput()
	// Which functions lead the CPU profile depends on the processor, but the route's frames are its largest allocations.
	const want = `(?s)Type: cpu\n.*Showing top 20 nodes .*Type: alloc_space\n.*/msgpath/internal/p2p/wire\.`
	if err != nil || !regexp.MustCompile(want).Match(output) {
		t.Errorf("%v, want a CPU profile, and a memory profile with the route's frames:\n%s", err, output)
	}
}
