package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// gitEnvironment lets git commit in a stubbed checkout, without the user's settings.
var gitEnvironment = []string{
	"GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL=" + os.DevNull,
	"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.org",
	"GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.org",
}

// buildsMsgpath stands in for go build. The program that it writes prints $VERSION, whatever its arguments.
const buildsMsgpath = `[[ $1 == build ]] || exit 0
	mkdir -p bin; printf '#!/bin/sh\necho "$VERSION"\n' >bin/msgpath; chmod +x bin/msgpath`

// stubWithWorktree returns a stubbed clone. Its linked worktree w has a commit of its own, and a bin/msgpath.
func stubWithWorktree(t *testing.T) stubbedCheckout {
	t.Helper()
	testutil.NeedGit(t)
	s := stub(t, "go", buildsMsgpath)
	const script = `set -e
		printf '%s\n' /calls /w/ /bin/ /out/ >.gitignore; touch go.mod
		git init -q; git add -A; git commit -qm first; go build
		git worktree add -q w; cd w; git commit -q --allow-empty -m second; go build`
	if out, _, err := s.run(t, script, gitEnvironment...); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return s
}

func TestWorktreeNamesItsOwnCommit(t *testing.T) {
	t.Parallel()
	s := stubWithWorktree(t)
	head, _, _ := s.run(t, "go version; git -C w rev-parse HEAD", gitEnvironment...)
	head = strings.TrimSpace(head)
	const withoutGit = `git() { echo "git: command not found" >&2; return 127; }; export -f git`
	flags := regexp.MustCompile(`-buildvcs=(\w+) .*-X github.com/msgpath/msgpath/(\S+)\.(\w+)=(\S*) `)
	for _, step := range []struct{ name, command, buildvcs, commit string }{
		{"the clone", "true", "auto", ""},
		{"the worktree", "cd w", "false", head},
		{"a file that is not yet added", "cd w; touch new.go", "false", head + "+dirty"},
		{"git is missing", "cd w; " + withoutGit, "false", ""},
		{"a .git that leads nowhere", "cd w; echo 'gitdir: nowhere' >.git", "false", ""},
	} {
		out, calls, err := s.run(t, step.command+"; make bin/msgpath", gitEnvironment...)
		match := flags.FindStringSubmatch(calls[0])
		if err != nil || out != "" || match == nil {
			t.Fatalf("%s: error %v, output %q and calls %q, want a silent build", step.name, err, out, calls)
		}
		buildvcs, pkg, variable, commit := match[1], match[2], match[3], match[4]
		if buildvcs != step.buildvcs || commit != step.commit {
			t.Errorf("%s: -buildvcs=%s and commit %q, want %s and %q",
				step.name, buildvcs, commit, step.buildvcs, step.commit)
		}
		// The linker ignores a variable that does not exist.
		source, err := os.ReadFile(filepath.Join(root, pkg, filepath.Base(pkg)+".go"))
		if err != nil || !strings.Contains(string(source), "\nvar "+variable+" string\n") {
			t.Fatalf("the Makefile sets %s.%s, which is not declared: %v", pkg, variable, err)
		}
	}
}

// In a linked worktree, git exports GIT_DIR and GIT_INDEX_FILE to hooks. .ci/documents must still commit to its scratch
// repository, and leave the user's repository unchanged.
func TestDocumentsScriptInGitHookKeepsRepositoryUnchanged(t *testing.T) {
	t.Parallel()
	s := stubWithWorktree(t)
	const state = "go version; git -C w rev-parse HEAD; git -C w status --porcelain; cat .git/config"
	before, _, _ := s.run(t, state, gitEnvironment...)
	// .ci/documents fails after its scratch commit ("draft"), because the stub writes no result.
	const hook = `cd w; export GIT_DIR=$DIR/.git/worktrees/w; export GIT_INDEX_FILE=$GIT_DIR/index
		VERSION='msgpath, commit abc' .ci/documents baseline`
	out, _, _ := s.run(t, hook, gitEnvironment...)
	if after, _, _ := s.run(t, state, gitEnvironment...); after != before {
		t.Errorf("the repository has changed from\n%s\nto\n%s", before, after)
	}
	const draft = "go version; git --git-dir=w/out/documents/draft/.git log --format=%s"
	if log, _, _ := s.run(t, draft, gitEnvironment...); log != "draft\n" {
		t.Errorf("the scratch repository has the log %q, want the draft. The script printed:\n%s", log, out)
	}
}

func TestPublishingScriptsRefuseBinaryWithoutCommit(t *testing.T) {
	t.Parallel()
	s := stubWithWorktree(t)
	for _, script := range []string{".ci/documents screenshot", "go version; mkdir -p docs/benchmarks; .ci/benchmarks"} {
		out, _, err := s.run(t, "export VERSION='msgpath (devel)'; "+script, gitEnvironment...)
		if err == nil || !strings.Contains(out, "does not know its commit") {
			t.Errorf("%s: error %v, want a refusal:\n%s", script, err, out)
		}
	}
}
