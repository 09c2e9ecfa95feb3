package lint

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A stubbed checkout has only our Makefile and CI scripts, and one program that is a shell script.
type stubbed struct{ dir string }

// stub returns a checkout in which a program logs its call and then runs a script. $DIR is the checkout.
func stub(t *testing.T, program, script string) stubbed {
	t.Helper()
	s := stubbed{t.TempDir()}
	if err := os.CopyFS(filepath.Join(s.dir, ".ci"), os.DirFS(filepath.Join(root, ".ci"))); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"stubs/" + program: "#!/usr/bin/env bash\ncall=\".${PWD#$DIR} $*\"\necho \"$call\" >>\"$DIR/calls\"\n" + script, "counters/go.mod": ""}
	for _, name := range []string{"Makefile", "deprecated.mk"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	for name, text := range files {
		name = filepath.Join(s.dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// run runs a shell command. It returns the output, and the calls of the stub: the directory, then the arguments.
func (s stubbed) run(t *testing.T, command string, env ...string) (out string, calls []string, err error) {
	t.Helper()
	log := filepath.Join(s.dir, "calls")
	_ = os.Remove(log)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", command)
	cmd.Dir = s.dir
	cmd.Env = append([]string{"PWD=" + s.dir, "DIR=" + s.dir, "PATH=" + filepath.Join(s.dir, "stubs") + ":" + os.Getenv("PATH")}, env...)
	output, err := cmd.CombinedOutput()
	logged, _ := os.ReadFile(log)
	if len(logged) == 0 {
		t.Fatalf("%s never calls the stub: %v\n%s", command, err, output)
	}
	return string(output), strings.Split(strings.TrimSpace(string(logged)), "\n"), err
}

const failsOnRequest = `echo "ran $call"; [[ $call != "$FAIL" ]]`

// requireEachCallCounts lets each call of the stub fail in turn. That must fail the command, and
// neither stop the other calls nor lose their output.
func requireEachCallCounts(t *testing.T, s stubbed, command string, env ...string) {
	t.Helper()
	out, all, err := s.run(t, command, env...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	for _, call := range all {
		out, _, err := s.run(t, command, append(env, "FAIL="+call)...)
		if shown := strings.Count("\n"+out, "\nran "); err == nil || shown != len(all) {
			t.Errorf("%s, when %q fails: error %v and the output of %d calls, want an error and %d", command, call, err, shown, len(all))
		}
	}
}

func TestEachTestPassCanFail(t *testing.T) {
	t.Parallel()
	requireEachCallCounts(t, stub(t, "go", failsOnRequest), "make test-json", "MSGPATH_SLOW_TESTS=1")
}

// TestPassesOverlapAndLinesDoNotMix: each pass writes half a line, and the rest once another has begun.
func TestPassesOverlapAndLinesDoNotMix(t *testing.T) {
	t.Parallel()
	s := stub(t, "go", `printf '{"Action":'; echo >>"$DIR/begun"
		while (($(wc -l <"$DIR/begun") < 2)); do ((SECONDS < 60)) || exit 1; sleep 0.01; done
		echo '"pass"}'`)
	out, calls, err := s.run(t, ".ci/test")
	if err != nil || strings.Count(out, "\n") != len(calls) {
		t.Errorf("%v, want a line from each of %d passes:\n%s", err, len(calls), out)
	}
	for line := range strings.Lines(out) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %q", line)
		}
	}
}

func TestEachCheckCanFail(t *testing.T) {
	t.Parallel()
	const command = ".ci/check test static selftest"
	s := stub(t, "make", failsOnRequest)
	requireEachCallCounts(t, s, command)
	out, _, _ := s.run(t, command, "FAIL=. static --assume-old=build")
	_, times, _ := strings.Cut(out, "== times")
	for goal, result := range map[string]string{"build": "ok", "test": "ok", "static": "FAILED", "selftest": "ok"} {
		if !regexp.MustCompile(`(?m)^` + goal + ` +\d+ s, +\d+ s of CPU +` + result + `$`).MatchString(times) {
			t.Errorf("no time of %s with the result %s in:\n%s", goal, result, times)
		}
	}
}

// TestLinkedTestsAreKept: a test is linked once, and again after each change.
func TestLinkedTestsAreKept(t *testing.T) {
	t.Parallel()
	dir, kept := t.TempDir(), t.TempDir()
	wrapper, err := filepath.Abs(filepath.Join(root, ".ci/keep-linked"))
	if err != nil {
		t.Fatal(err)
	}
	run := func(word string) (programs []string) {
		t.Helper()
		source := "package p\nimport \"testing\"\nfunc TestP(*testing.T) { println(\"" + word + "\") }\n"
		if err := os.WriteFile(filepath.Join(dir, "p_test.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "go", "test", "-toolexec='"+wrapper+"'", "-ldflags=-buildid=fixed", "-vet=off", "-v", "-count=1", "p_test.go")
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "LINKED_TESTS="+kept)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), word) {
			t.Fatalf("%v, want %q in:\n%s", err, word, out)
		}
		programs, _ = filepath.Glob(filepath.Join(kept, "*"))
		return programs
	}
	programs := run("before")
	if len(programs) != 1 {
		t.Fatalf("kept %q, want one program", programs)
	}
	first, _ := os.Stat(programs[0])
	run("before")
	if second, _ := os.Stat(programs[0]); !os.SameFile(first, second) {
		t.Error("an unchanged test was linked again")
	}
	if err := os.Truncate(programs[0], 0); err != nil {
		t.Fatal(err)
	}
	run("before")
	run("after")
}
