package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
)

const jsWakuDir = "testdata/jswaku"

// TestJSWaku runs the real js-waku against "relaynode dev", with the options that the command prints.
// Without Node.js it is skipped, but with MSGPATH_REQUIRE_NODE=1 it fails.
func TestJSWaku(t *testing.T) {
	testutil.Slow(t)
	if testing.Short() {
		t.Skip("installs js-waku from npm; runs without -short")
	}
	for _, program := range []string{"node", "npm"} {
		if _, err := exec.LookPath(program); err == nil {
			continue
		}
		if os.Getenv("MSGPATH_REQUIRE_NODE") == "1" {
			t.Fatalf("%s is required and not in PATH", program)
		}
		t.Skipf("NOT CHECKED WITH JS-WAKU: %s is not in PATH", program)
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(jsWakuDir)); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(ctx, "npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}

	printed := startDev(t, "--free-ports")
	options := regexp.MustCompile(`(?s)createLightNode\((\{.*?\})\);`).FindStringSubmatch(printed)
	if options == nil {
		t.Fatalf("no options for js-waku in:\n%s", printed)
	}
	script := exec.CommandContext(ctx, "node", "check.mjs", options[1], printedLines(t, printed, `WebSocket +(\S+)`)[1])
	script.Dir, script.Stderr = dir, t.Output()
	out, err := script.Output()
	var passed []string
	for line := range bytes.Lines(out) {
		var check struct{ Name, Error string }
		switch {
		case json.Unmarshal(line, &check) != nil:
			t.Logf("js-waku: %s", line)
		case check.Error != "":
			t.Errorf("%s: %s", check.Name, check.Error)
		default:
			passed = append(passed, check.Name)
		}
	}
	want := []string{"connections stay", "light push", "filter", "bursts", "store", "paging", "149 KiB"}
	if err != nil || !slices.Equal(passed, want) {
		t.Errorf("check.mjs: %v; passed %q, want %q", err, passed, want)
	}
}

// A download address would tie the lock file to the registry of whoever wrote it. Update it with
// "npm install --package-lock-only --omit-lockfile-registry-resolved".
func TestJSWakuLockNamesNoRegistry(t *testing.T) {
	text, err := os.ReadFile(jsWakuDir + "/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	var lock struct {
		Packages map[string]struct{ Resolved, Integrity string }
	}
	if err := json.Unmarshal(text, &lock); err != nil || len(lock.Packages) < 2 {
		t.Fatalf("%d packages: %v", len(lock.Packages), err)
	}
	for name, p := range lock.Packages {
		if name != "" && (p.Resolved != "" || p.Integrity == "") {
			t.Errorf("%s: resolved %q, integrity %q; want only the latter", name, p.Resolved, p.Integrity)
		}
	}
}
