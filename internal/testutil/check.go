package testutil

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// CheckEnvironment returns the variables that keep the user's configuration of git and cached traces away from a
// test of msgpath check, whose own traces are in dir. It shares the build cache, and calls [IsolateGit].
func CheckEnvironment(t testing.TB, dir string) []string {
	buildCache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	if err != nil {
		t.Error(err)
	}
	return append(IsolateGit(),
		"GOCACHE="+strings.TrimSpace(string(buildCache)), "GOPROXY=off", "XDG_CACHE_HOME="+filepath.Join(dir, ".cache"), FastCompiler,
	)
}
