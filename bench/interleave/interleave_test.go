package interleave

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/verdict"
)

var offered = []verdict.Series{{Scenario: "a"}}

func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == "worker" {
		os.Exit(fakeWorker(os.Args[2], os.Args[3], os.Args[4]))
	}
	goleak.VerifyTestMain(m)
}

// fakeWorker serves runs of count slices; a slice is one turn of a worker. To the file named log, it appends "<" at
// set-up, the scenario's name in each slice, and ">" at verification. fault selects a misbehaviour.
func fakeWorker(log, count, fault string) (code int) {
	f, err := os.OpenFile(log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if fault == "old" {
		err = errors.New("unknown flag --worker")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	if fault == "newer" {
		fmt.Println(`{"protocol":2}`)
		return 0
	}
	err = Serve(os.Stdin, os.Stdout, offered, func(s verdict.Series, pause Pause) (verdict.Record, error) {
		fmt.Fprint(f, "<")
		for left, _ := strconv.Atoi(count); left > 0; left-- {
			if err := pause(left); err != nil {
				return verdict.Record{}, err
			}
			fmt.Fprint(f, s.Scenario)
			switch fault {
			case "panic":
				_, _ = os.MkdirTemp("", "archive")
				panic("out of luck")
			case "lost":
				return verdict.Record{Runs: []verdict.Run{{Series: s, Number: 1, Unusable: "lost a message"}}}, nil
			case "empty":
				return verdict.Record{}, nil
			case "logs":
				fmt.Fprintln(os.Stderr, "slice")
			case "prints GODEBUG":
				fmt.Fprint(os.Stderr, os.Getenv("GODEBUG"))
			}
		}
		err := pause(0)
		fmt.Fprint(f, ">")
		return verdict.Record{Runs: []verdict.Run{{Series: s, Number: 1}}}, err
	})
	if err != nil || fault == "exit" {
		return 7
	}
	return 0
}

func job(log, name string, count int, fault string) Job {
	return Job{Command: []string{os.Args[0], "worker", log, strconv.Itoa(count), fault}, Series: verdict.Series{Scenario: name}}
}

// sliceOrder runs workers "a" and "b" for a and b slices, and returns the order of the slices, such as "abba".
func sliceOrder(t *testing.T, a, b int) string {
	t.Helper()
	log := filepath.Join(t.TempDir(), "log")
	records, err := Run(t.Context(), []Job{job(log, "a", a, ""), job(log, "b", b, "")}, nil)
	if err != nil || records[0].Runs[0].Scenario != "a" || records[0].Runs[0].Unusable+records[1].Runs[0].Unusable != "" {
		t.Fatalf("%+v, %v", records, err)
	}
	text, _ := os.ReadFile(log)
	if len(text) != a+b+4 || !bytes.HasPrefix(text, []byte("<<")) || !bytes.HasSuffix(text, []byte(">>")) {
		t.Fatalf("want both set-ups, %d slices, both verifications: %s", a+b, text)
	}
	return strings.Trim(string(text), "<>")
}

func TestSlicesAlternateInRandomBalancedOrder(t *testing.T) {
	blocks := make(map[string]bool)
	for block := range slices.Chunk([]byte(sliceOrder(t, 80, 80)), 4) {
		blocks[string(block)] = true
	}
	if len(blocks) != 2 || !blocks["abba"] || !blocks["baab"] {
		t.Errorf("blocks %v, want abba and baab", blocks)
	}
}

func TestOnlyWarmWorkersKeepTheirHeapMapped(t *testing.T) {
	t.Setenv("GODEBUG", "panicnil=1")
	for cold, want := range map[bool]string{false: "madvdontneed=0,panicnil=1", true: "panicnil=1"} {
		j := job(filepath.Join(t.TempDir(), "log"), "a", 1, "prints GODEBUG")
		j.Cold = cold
		var got strings.Builder
		if _, err := Run(t.Context(), []Job{j}, &got); err != nil || got.String() != want {
			t.Errorf("cold %t: GODEBUG=%s, want %s (%v)", cold, &got, want, err)
		}
	}
}

func TestSlicesOfShortRunAreSpreadOverLongRun(t *testing.T) {
	got := sliceOrder(t, 3, 12)
	for block := range slices.Chunk([]byte(got), 5) {
		if bytes.Count(block, []byte("a")) != 1 {
			t.Fatalf("order %s, want one a for every four b", got)
		}
	}
}

func TestFailedWorkerIsAnInvalidRun(t *testing.T) {
	for fault, want := range map[string]string{
		"old": "exit status 2", "newer": "protocol 2, want 1", "panic": "exit status 2",
		"lost": "lost a message", "empty": "not one run of a", "exit": "exit status 7",
	} {
		var stderr bytes.Buffer
		tmp := t.TempDir()
		t.Setenv("TMPDIR", tmp)
		log := filepath.Join(t.TempDir(), "log")
		records, err := Run(t.Context(), []Job{job(log, "a", 3, fault), job(log, "b", 3, "")}, &stderr)
		if err != nil || !strings.Contains(records[0].Runs[0].Unusable, want) || records[1].Runs[0].Unusable != "" {
			t.Errorf("%s: %+v, %v, want only a invalid, with %q", fault, records, err, want)
		}
		if left, _ := os.ReadDir(tmp); len(left) > 0 {
			t.Errorf("%s: left behind: %v", fault, left)
		}
		if fault == "panic" && !strings.Contains(stderr.String(), "out of luck") {
			t.Errorf("the panic is not in the log: %s", &stderr)
		}
	}
}

func TestOnlyOneStackIsLogged(t *testing.T) {
	var stderr strings.Builder
	log := filepath.Join(t.TempDir(), "log")
	records, err := Run(t.Context(), []Job{job(log, "a", 1, "panic"), job(log, "b", 1, "panic")}, &stderr)
	if err != nil || !HasCrashed(records[1].Runs[0]) || strings.Count(stderr.String(), ".fakeWorker(") != 1 {
		t.Errorf("%+v, %v:\n%s", records, err, &stderr)
	}
}

func TestOffered(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	if got, err := Offered(t.Context(), job(log, "", 1, "").Command); err != nil || !slices.Equal(got, offered) {
		t.Errorf("got %v, %v", got, err)
	}
	for fault, want := range map[string]string{"old": "unknown flag --worker", "newer": "protocol 2, want 1"} {
		if _, err := Offered(t.Context(), job(log, "", 1, fault).Command); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", fault, err, want)
		}
	}
}

type cancelOnWrite func()

func (c cancelOnWrite) Write(p []byte) (int, error) { c(); return len(p), nil }

func TestRunEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	log := filepath.Join(t.TempDir(), "log")
	if _, err := Run(ctx, []Job{job(log, "a", 1e6, "logs"), job(log, "b", 1e6, "")}, cancelOnWrite(cancel)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}
