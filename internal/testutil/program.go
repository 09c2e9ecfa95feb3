package testutil

import (
	"os"
	"os/exec"
	"testing"
)

// NeedGit skips a test on a machine without git. In CI, which installs git, it fails instead.
func NeedGit(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil && os.Getenv("CI") != "" {
		t.Fatal(err)
	} else if err != nil {
		t.Skip("git is missing: install it to run this test")
	}
}
