package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// If CDPATH is set, cd may print its directory into the JSON output of the tests, or enter another checkout.
func TestCDPATHChangesNothing(t *testing.T) {
	t.Parallel()
	s, other := stub(t, "go", findsTools), stub(t, "go", "")
	for _, command := range []string{".ci/test", "make static"} {
		want, wantCalls, _ := s.run(t, command)
		got, calls, err := s.run(t, command, "CDPATH="+other.dir)
		slices.Sort(wantCalls)
		slices.Sort(calls)
		if err != nil || got != want || !slices.Equal(calls, wantCalls) {
			t.Errorf("%s: error %v, output %q and calls %q, want output %q and calls %q", command, err, got, calls, want, wantCalls)
		}
	}
}

func TestScriptsUnsetCDPATH(t *testing.T) {
	scripts, err := os.ReadDir(filepath.Join(root, ".ci"))
	if err != nil {
		t.Fatal(err)
	}
	unsetOrCd := regexp.MustCompile(`(?m)^unset CDPATH|\bcd `)
	for _, script := range scripts {
		text, err := os.ReadFile(filepath.Join(root, ".ci", script.Name()))
		if err != nil {
			t.Fatal(err)
		}
		isSourced := script.Name() == "usual-path"
		if !isSourced && string(unsetOrCd.Find(text)) == "cd " {
			t.Errorf(".ci/%s: unset CDPATH before the first cd", script.Name())
		}
	}
}

// To notice a failed command, "make test" needs the shell option pipefail, and "make static" needs -e.
func TestRecipesFailWithAnyShell(t *testing.T) {
	t.Parallel()
	s := stub(t, "go", findsTools)
	for goal, failing := range map[string]string{"test": ". --format=*", "static": ". vet -C bench/river *"} {
		for _, shell := range []string{"/bin/bash", "/bin/sh"} {
			command := "make SHELL=" + shell + " " + goal
			if out, _, err := s.run(t, command); err != nil {
				t.Errorf("%s: %v\n%s", command, err, out)
			}
			if _, _, err := s.run(t, command, "FAIL="+failing); err == nil {
				t.Errorf("%s passes although %q fails", command, failing)
			}
		}
	}
}
