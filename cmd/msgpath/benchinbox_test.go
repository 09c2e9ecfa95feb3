package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// The result is still printed, with the reason on stderr and exit code 3.
func TestInboxWithoutScenariosIsUnusable(t *testing.T) {
	var stdout, stderr bytes.Buffer
	out := &output{stdout: &stdout, stderr: &stderr}
	if err := printInbox(t.Context(), out, nil, inbox.Baseline{}); err != nil {
		t.Fatal(err)
	}
	if out.code != verdict.ExitUnusable || !strings.Contains(stderr.String(), "no scenario ran") || !strings.HasPrefix(stdout.String(), "{") {
		t.Errorf("exit code %d, stderr %q, stdout %q", out.code, &stderr, &stdout)
	}
}

// Variables such as PGPORT apply to a server that the user names by URL, but not to the benchmark's temporary one.
func TestUnsetPostgresEnv(t *testing.T) {
	for database, want := range map[string]string{"postgres://localhost/x": "5433", "postgres:private": ""} {
		t.Setenv("PGPORT", "5433")
		databaseFlag{database}.unsetPostgresEnv()
		if got := os.Getenv("PGPORT"); got != want {
			t.Errorf("%s: PGPORT is %q, want %q", database, got, want)
		}
	}
}
