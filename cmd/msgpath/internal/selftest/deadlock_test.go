package selftest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/process/command"
	"github.com/msgpath/msgpath/verdict"
)

var deadlockMutant = sourceMutant{
	name: "the sync set takes its lock twice", file: "storesync/set.go",
	old: "s.InsertOn(env.Topic(), k)", new: "s.mu.Lock()\n\ts.InsertOn(env.Topic(), k)",
}

// The run waits 30 s for a delivery, and then 40 s for the node to stop. Packages bench and watchdog test the same in
// virtual time, but not that the program runs the watchdog.
func TestDeadlockEndsTheProgram(t *testing.T) {
	if os.Getenv("MSGPATH_LONG_TESTS") == "" {
		t.Skip("takes more than a minute; set MSGPATH_LONG_TESTS")
	}
	dir := t.TempDir()
	program, err := deadlockMutant.compile(t.Context(), "../../../..", dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	out, err := command.Output(ctx, dir, nil, program, "bench", "all", "--accept")
	if exit, hasEnded := errors.AsType[*exec.ExitError](err); !hasEnded || exit.ExitCode() != verdict.ExitUnusable {
		t.Fatalf("got %v, want exit code %d", err, verdict.ExitUnusable)
	}
	text := err.Error() + "\n" + string(out) // the error includes stderr
	const want = `(?s)no progress for 40s.*\tstoresync/set.go:\d+ < storesync/set.go:\d+.*\nAcceptance: INVALID\n`
	if !regexp.MustCompile(want).MatchString(text) {
		t.Errorf("want %s:\n%s", want, text)
	}
}
