package compat

import (
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/releases"
)

var listedTarget = regexp.MustCompile(`(?m)^([a-z0-9-]+):.*## `)

// lostTargets returns the targets that "make help" lists in a release, and for which make finds
// neither a prerequisite nor a recipe in dir.
func lostTargets(t *testing.T, released fs.FS, dir string) (lost []string) {
	t.Helper()
	makefile, err := fs.ReadFile(released, "Makefile")
	targets := listedTarget.FindAllStringSubmatch(string(makefile), -1)
	if len(targets) == 0 {
		t.Fatalf("the release has no make targets (%v)", err)
	}
	// A dry run of each target would execute the recipes that call make.
	dump := exec.Command("make", "-C", dir, "--print-data-base", "--dry-run", "help")
	dump.Env = append(dump.Environ(), "LC_ALL=C", "MAKEFLAGS=")
	rules, err := dump.CombinedOutput()
	if err != nil {
		t.Fatalf("make: %v\n%.1000s", err, rules)
	}
	if clash := regexp.MustCompile(`.*overriding recipe.*`).Find(rules); clash != nil {
		t.Errorf("a new target has the name of a released one: %s", clash)
	}
	for _, target := range targets {
		if !regexp.MustCompile(`(?m)^` + target[1] + `:( [^=\n]+$|\n(#.*\n)*\t)`).Match(rules) {
			lost = append(lost, target[1])
		}
	}
	return lost
}

func TestReleasedMakeTargets(t *testing.T) {
	for _, commit := range releases.All() {
		if lost := lostTargets(t, releaseFiles(t, commit), root); len(lost) > 0 {
			t.Errorf("release %s has the make targets %v: add them to deprecated.mk", commit, lost)
		}
	}
}

func TestMakeCheckCanFail(t *testing.T) {
	skipUnlessCompat(t)
	released := mapFS(map[string]string{"Makefile": "help: ## a\nalias: ## b\nempty: ## c\ngone: ## d\nprivate:\n"})
	dir := unpack(t, mapFS(map[string]string{"Makefile": "help:\n\ttrue\n.PHONY: empty\ninclude old.mk\n", "old.mk": "alias: help\n"}))
	if got, want := lostTargets(t, released, dir), []string{"empty", "gone"}; !slices.Equal(got, want) {
		t.Errorf("lost targets %v, want %v", got, want)
	}
}
