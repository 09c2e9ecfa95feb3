package lint

import (
	"os"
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

func TestBuildInWorktreeRecordsCommit(t *testing.T) {
	t.Parallel()
	out, calls, err := stubWithWorktree(t).run(t, "cd w; make bin/msgpath", gitEnvironment...)
	if err != nil || !strings.Contains(calls[0], " -buildvcs=auto ") {
		t.Errorf("error %v and calls %q, want a build with -buildvcs=auto:\n%s", err, calls, out)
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
