package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	pprof "github.com/google/pprof/profile"
	"github.com/rogpeppe/go-internal/testscript"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/cmd/internal/gorelease"
	"github.com/msgpath/msgpath/cmd/internal/scripttest"
	"github.com/msgpath/msgpath/corpus"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	"github.com/msgpath/msgpath/message/pb"
)

func TestMain(m *testing.M) {
	if release := os.Getenv("TEST_LAST_GO"); release != "" { // lets a script make the installed Go look untested
		gorelease.LastTested = release
	}
	testscript.Main(postgrestest.Main(m), map[string]func(){"msgpath": main})
}

// TestScripts runs the scripts in testdata/script, or those in testdata/production in a build without counters.
func TestScripts(t *testing.T) {
	dir := "testdata/script"
	if !counters.Enabled {
		dir = "testdata/production"
	}
	cache, err := exec.CommandContext(t.Context(), "go", "env", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, testutil.IsolateGit()...)
			// Scripts compare new measurements only with $LOCK, which follows the code. $FROZEN has fixed counts.
			env.Setenv("LOCK", filepath.Join(root, "msgpath.lock"))
			env.Setenv("FROZEN", filepath.Join(root, "docs", "examples", "before.json"))
			// Share the build cache, so that scripts do not compile the standard library again.
			env.Setenv("GOCACHE", strings.TrimSpace(string(cache)))
			if gogc := os.Getenv("GOGC"); gogc != "" { // garbage collection takes a fifth of a command's start-up
				env.Setenv("GOGC", gogc)
			}
			return nil
		},
		Dir:                 dir,
		RequireExplicitExec: true,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": scripttest.Exits, "record": record},
		Condition: func(name string) (bool, error) {
			if name != "slow" {
				return false, errors.New("unknown condition")
			}
			return testutil.SlowEnabled(), nil
		},
	})
}

// record implements the script command "record FILE N". It writes a corpus of N messages with payloads of 1 to N bytes,
// and one ephemeral message.
func record(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: record FILE N")
	}
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	w, err := corpus.Create(corpus.Options{Path: ts.MkAbs(args[0])})
	ts.Check(err)
	for i := range n + 1 {
		m := &pb.WakuMessage{
			Payload:      bytes.Repeat([]byte("x"), i+1),
			ContentTopic: "/test/1/msgpath/proto",
			Timestamp:    new(int64(i)),
			Ephemeral:    new(i == n),
		}
		wire, err := proto.Marshal(m)
		ts.Check(err)
		w.Record(corpus.Record{At: time.Unix(0, int64(i)), Topic: bench.PubsubTopic, Message: wire})
	}
	ts.Check(w.Close())
}

// An interrupted run leaves profiles that pprof can parse, and a trace that is not empty.
func TestInterruptedBenchmarkWritesProfiles(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	dir := t.TempDir()
	args := []string{"bench", "micro", "--out", filepath.Join(dir, "out")}
	names := []string{"cpuprofile", "memprofile", "mutexprofile", "blockprofile", "trace"}
	for _, name := range names {
		args = append(args, "--"+name, filepath.Join(dir, name))
	}
	if code := run(ctx, args, os.Stderr, os.Stderr); code != exitInterrupted {
		t.Errorf("exit code %d, want %d", code, exitInterrupted)
	}
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() == 0 {
			t.Errorf("%s is empty or is not there: %v", name, err)
		}
		data, _ := os.ReadFile(filepath.Join(dir, name))
		if _, err := pprof.ParseData(data); err != nil && name != "trace" {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPanicIsNotSwallowed(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the panic is gone")
		}
	}()
	run(t.Context(), []string{"schema"}, nil, os.Stderr) // panics, because stdout is nil
}
