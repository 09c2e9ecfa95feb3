package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

const (
	root   = "../.."
	module = "github.com/msgpath/msgpath"
)

// A shell runs bash scripts in a directory, with variables added to the test's environment.
type shell struct {
	dir string
	env []string
}

func (s shell) in(dir string) shell      { return shell{dir, s.env} }
func (s shell) with(env ...string) shell { return shell{s.dir, slices.Concat(s.env, env)} }

// try returns a script's combined output and exit code.
func (s shell) try(t *testing.T, script string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), s.env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out)), cmd.ProcessState.ExitCode()
}

// run returns the output of a script that must succeed and match the patterns.
func (s shell) run(t *testing.T, script string, patterns ...string) string {
	t.Helper()
	out, code := s.try(t, script)
	if code != 0 {
		t.Fatalf("%s\nexit code %d:\n%s", script, code, out)
	}
	match(t, out, patterns...)
	return out
}

func match(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			t.Errorf("no match for %q in:\n%s", pattern, text)
		}
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// documentedScript returns the first shell block after heading in docs/reference.md.
func documentedScript(t *testing.T, heading string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```sh\n(.*?)```").FindStringSubmatch(read(t, root, "docs/reference.md"))
	if block == nil {
		t.Fatalf("docs/reference.md has no commands under %q", heading)
	}
	return block[1]
}

// newUser returns a shell with an empty module cache and no git configuration. $CHECKOUT is a
// repository without tags whose main is our HEAD, and git can reach only local repositories.
//
// The shell shares our build cache. With -trimpath the cache keys do not depend on the module cache's path, and
// without cgo they match those of make dist and make prove-zero. Without DWARF, programs link faster.
func newUser(t *testing.T) shell {
	t.Helper()
	ours := shell{dir: root}
	bin := t.TempDir()
	user := shell{dir: t.TempDir()}.with(
		"CHECKOUT="+t.TempDir(), "XDG_CACHE_HOME="+t.TempDir(), "GOBIN="+bin, "PATH="+bin+":"+os.Getenv("PATH"),
		"GOMODCACHE="+t.TempDir(), "GOCACHE="+ours.run(t, "go env GOCACHE"),
		"GOPROXY=file://"+ours.run(t, "go env GOMODCACHE")+"/cache/download,"+ours.run(t, "go env GOPROXY"),
		"GOFLAGS=-modcacherw -trimpath -ldflags=-w", "CGO_ENABLED=0", "CDPATH=", testutil.FastCompiler,
	)
	checkout := user.run(t, `git init -q --bare -b main "$CHECKOUT"; echo "$CHECKOUT"`)
	ours.with("CHECKOUT="+checkout).run(t, `git -C "$CHECKOUT" fetch -q --no-tags "$PWD" HEAD:main`)
	return user
}

// clone returns a shell in a fresh clone with a detached HEAD and no branch.
func clone(t *testing.T, user shell) shell {
	t.Helper()
	user = user.in(t.TempDir())
	user.run(t, `git clone -q "$CHECKOUT" .; git checkout -q --detach; git branch -D main`)
	return user
}
