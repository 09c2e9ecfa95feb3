//go:build !msgpathcounters

package commits

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMergeBase(t *testing.T) {
	top := filepath.Dir(newRepository(t, "one", "two", "three"))
	git(t, top, "branch", "-M", "work")
	for _, step := range []struct{ name, commands, want string }{
		{"the only branch, as CI fetches it", "", "no default branch"},
		{"the only branch, with an edit", "rm -q module/go.mod", "three"},
		{"no default branch", "reset -q --hard; branch release one", "no default branch"},
		{"a local one", "branch master one", "one"},
		{"a remote copy that is ahead", "update-ref refs/remotes/origin/master two", "two"},
		{"a local copy that is ahead", "update-ref refs/remotes/origin/master one; branch -f master two", "two of master"},
		{"commits that are not pushed", "checkout -q master", "one of origin/master"},
		{"the remote's choice", "update-ref refs/remotes/origin/dev/x two; symbolic-ref refs/remotes/origin/HEAD refs/remotes/origin/dev/x", "two"},
		{"a detached HEAD", "checkout -q three", "two"},
		{"a contributor's fork", "update-ref refs/remotes/contributor/dev/x three; branch -f main three", "two"},
		{"the project of which origin is a fork", "branch -D main; update-ref refs/remotes/upstream/master one; branch -D master", "one"},
		{"another history", "checkout -q --orphan lone; commit -qm lone", "no commit in common"},
	} {
		for line := range strings.SplitSeq(step.commands, ";") {
			if line != "" {
				git(t, top, strings.Fields(line)...)
			}
		}
		got, branch, err := open(t, top).MergeBase(t.Context())
		if err != nil {
			got = err.Error()
		} else {
			got = git(t, top, "log", "-1", "--format=%s", got) + " of " + branch
		}
		if !strings.Contains(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

// Checkout writes a submodule as the commit recorded it, even if it has since been removed. It ignores the sparse
// checkout and the hooks of the user's working tree.
func TestCheckout(t *testing.T) {
	inner, top := filepath.Dir(newRepository(t, "old", "new")), filepath.Dir(newRepository(t, "one"))
	git(t, top, "-c", "protocol.file.allow=always", "submodule", "-q", "add", inner, "third party")
	git(t, filepath.Join(top, "third party"), "checkout", "-q", "old")
	git(t, top, "commit", "-qam", "add")
	git(t, top, "rm", "-q", "third party")
	git(t, top, "sparse-checkout", "set", "elsewhere")
	tree := t.TempDir()
	hook := filepath.Join(top, ".git/hooks/post-index-change")
	write(t, hook, "#!/bin/sh\nrm \"$0\"\n") // the hook deletes itself if it runs
	if err := os.Chmod(hook, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Checkout(t.Context(), top, "HEAD", tree); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		filepath.Join(tree, "module/cmd/m/main.go"): `"one"`, filepath.Join(tree, "third party/module/cmd/m/main.go"): `"old"`, hook: "rm",
	} {
		if text, err := os.ReadFile(file); !strings.Contains(string(text), want) {
			t.Errorf("%s has %q, %v, want %s", file, text, err, want)
		}
	}
}

func TestOlderMergeBase(t *testing.T) {
	dir := newRepository(t, "one", "two")
	git(t, dir, "checkout", "--quiet", "-b", "branch", "one")
	git(t, dir, "commit", "--quiet", "--allow-empty", "-m", "work")
	for base, want := range map[string]string{"one": "", "HEAD": "", "two": git(t, dir, "rev-parse", "one")} {
		if got := OlderMergeBase(t.Context(), dir, base, "HEAD"); got != want {
			t.Errorf("with the base %s: got %q, want %q", base, got, want)
		}
	}
}
