package testutil

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Without IsolateGit, each of the git settings in this test would make the commit fail.
func TestIsolateGit(t *testing.T) {
	NeedGit(t)
	home := t.TempDir()
	dir := filepath.Join(home, "git")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"config":     "[commit]\ngpgsign = true\n[gpg]\nprogram = false\n",
		"ignore":     "*\n",
		"attributes": "* working-tree-encoding=UTF-16\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(dir, "config"))
	t.Setenv("GIT_CONFIG_SYSTEM", filepath.Join(dir, "config"))
	t.Setenv("GIT_CONFIG_PARAMETERS", "malformed")
	t.Setenv("GIT_DIR", filepath.Join(dir, "config"))

	IsolateGit()
	commit := exec.CommandContext(t.Context(), "sh", "-ec", "git init; git add .; git commit -m test")
	commit.Dir = dir
	if out, err := commit.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

// The go command reruns a cached test if a file that the test looked at has changed, and git status changes .git.
func TestIsolateGitKeepsTestsCached(t *testing.T) {
	NeedGit(t)
	name := filepath.Join(t.TempDir(), "log")
	test := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestIsolateGit$", "-test.testlogfile="+name)
	if out, err := test.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	log, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(log)) {
		if strings.HasPrefix(line, "stat ") && strings.HasSuffix(line, ".git\n") {
			t.Errorf("the test's result depends on: %s", line)
		}
	}
}
