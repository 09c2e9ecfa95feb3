package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/msgpath/msgpath/cmd/internal/scripttest"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/cmd/internal/trace/tracetest"
	"github.com/msgpath/msgpath/internal/testutil"
)

// TestCheckCommand runs testdata/check. Each script begins in a small module without a repository.
func TestCheckCommand(t *testing.T) {
	testutil.NeedGit(t)
	tracetest.Precompile(t, "msgpath-check", instrument.Config{}, "testing", tracetest.TestDeps)
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/check",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, writeFixture(t, env.WorkDir)...)
			env.Cd = filepath.Join(env.WorkDir, "repo")
			if runtime.GOOS == "darwin" { // macOS keeps the user's cache below HOME, and ignores XDG_CACHE_HOME
				env.Setenv("HOME", env.Getenv("XDG_CACHE_HOME"))
			}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": scripttest.Exits, "checks": checks, "commit": commitAll, "edit": edit},
		Condition: func(name string) (bool, error) {
			if name != "slow" {
				return false, errors.New("unknown condition")
			}
			return testutil.SlowEnabled(), nil
		},
	})
}

// writeFixture writes the module into dir/repo, and returns the environment in which to check it.
func writeFixture(t testing.TB, dir string) []string {
	module, err := txtar.ParseFile("testdata/check-module.txtar")
	if err == nil {
		err = txtar.Write(module, dir)
	}
	if err != nil {
		t.Error(err)
	}
	return testutil.CheckEnvironment(t, dir)
}

// commitAll is the scripts' command commit. It commits all files, and first creates a repository if there is none.
func commitAll(ts *testscript.TestScript, _ bool, _ []string) {
	if _, err := os.Stat(ts.MkAbs(".git")); err != nil {
		ts.Check(ts.Exec("git", "init", "-q", "-b", "main"))
	}
	ts.Check(ts.Exec("git", "add", "-A"))
	ts.Check(ts.Exec("git", "commit", "-q", "-m", "change"))
}

// edit SCRIPT FILE… applies a sed script to files in place. It avoids sed -i, which differs between Linux and macOS.
func edit(ts *testscript.TestScript, _ bool, args []string) {
	for _, file := range args[1:] {
		ts.Check(ts.Exec("sed", args[0], file))
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(ts.ReadFile("stdout")), 0o644))
	}
}

// checks CODE ARGS… runs msgpath-check and expects the exit code CODE. The command must not leave a temporary file
// or change any file outside the cache, not even in .git.
func checks(ts *testscript.TestScript, neg bool, args []string) {
	before := hashFiles(ts)
	scripttest.Exits(ts, neg, append([]string{args[0], "msgpath-check"}, args[1:]...))
	if changes := cmp.Diff(before, hashFiles(ts)); changes != "" {
		ts.Fatalf("msgpath-check changed files (-before +after):\n%s", changes)
	}
}

func hashFiles(ts *testscript.TestScript) map[string]string {
	files := make(map[string]string)
	ts.Check(filepath.WalkDir(ts.Getenv("WORK"), func(name string, entry fs.DirEntry, err error) error {
		if name == ts.Getenv("XDG_CACHE_HOME") {
			return filepath.SkipDir
		}
		files[name] = "no regular file"
		if err == nil && entry.Type().IsRegular() {
			files[name] = fmt.Sprintf("%x", sha256.Sum256([]byte(ts.ReadFile(name))))
		}
		return err
	}))
	return files
}

// BenchmarkRepeatedCheck times a check of a small module after an edit, with the base's trace in
// the cache. The goal is at most 10 s.
func BenchmarkRepeatedCheck(b *testing.B) {
	testutil.Slow(b)
	dir := b.TempDir()
	env := writeFixture(b, dir)
	shell := func(script string) string {
		sh := exec.CommandContext(b.Context(), "sh", "-ec", script)
		sh.Dir, sh.Env = filepath.Join(dir, "repo"), append(os.Environ(), env...)
		out, err := sh.CombinedOutput()
		if err != nil {
			b.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	shell("cp ../other_test.go codec; git init -q -b main; git add .; git commit -qm base; msgpath-check")
	for b.Loop() {
		if out := shell(`echo "const _ = $$" >>codec/frame.go; msgpath-check`); !strings.Contains(out, "reused 2 of") {
			b.Fatalf("the base was traced again:\n%s", out)
		}
	}
}
