package testutil

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// CheckEnvironment returns the variables that keep the user's configuration of git and cached traces away from a
// test of msgpath check, whose own are in dir. It shares the build cache.
func CheckEnvironment(t testing.TB, dir string) []string {
	buildCache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	if err != nil {
		t.Error(err)
	}
	return []string{
		"GOCACHE=" + strings.TrimSpace(string(buildCache)), "GOPROXY=off", "XDG_CACHE_HOME=" + filepath.Join(dir, ".cache"), FastCompiler,
		"GIT_CONFIG_GLOBAL=" + filepath.Join(dir, "gitconfig"), "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file",
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.org", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.org",
	}
}
