package testutil

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// CheckEnvironment returns the environment variables for a test of "msgpath check". They hide the user's git
// configuration and the traces that earlier checks have cached, and put the test's own cache of traces below dir.
// Go's build cache remains the user's. CheckEnvironment calls [IsolateGit].
func CheckEnvironment(t testing.TB, dir string) []string {
	buildCache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	if err != nil {
		t.Error(err)
	}
	return append(IsolateGit(),
		"GOCACHE="+strings.TrimSpace(string(buildCache)), "GOPROXY=off", "XDG_CACHE_HOME="+filepath.Join(dir, ".cache"), FastCompiler,
	)
}
