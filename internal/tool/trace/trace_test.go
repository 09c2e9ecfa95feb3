package trace

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/msgpath/msgpath/internal/testutil/golden"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == ToolCommand { // the go command calls what called it
		os.Exit(Tool(os.Args[2:]))
	}
	testscript.Main(m, map[string]func(){"trace": traceMain, "ledger": ledgerMain})
}

// traceMain is msgpath trace, without its other flags: trace [--event E]... go build …
func traceMain() {
	args := os.Args[1:]
	o := Options{Stdout: os.Stdout, Stderr: os.Stderr, Folder: os.Getenv("MSGPATH_TRACE")}
	for args[0] == "--event" {
		o.Events, args = append(o.Events, args[1]), args[2:]
	}
	code, err := Go(context.Background(), args[1:], o)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 2
	}
	os.Exit(code)
}

// ledgerMain prints the traces in a folder for people, and removes them: each event with its
// count and bytes, and the functions of the program itself that led to it.
func ledgerMain() {
	var lines []string
	for _, name := range Traces(os.Args[1]) {
		text, err := os.ReadFile(name)
		if err != nil {
			panic(err)
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.Split(strings.TrimSpace(line), "\t")
			switch fields[0] {
			case "site":
				var own []string
				for _, frame := range fields[6:] {
					if f, _, _ := strings.Cut(frame, " "); strings.HasPrefix(f, "main.") || strings.HasPrefix(f, "example.org/") {
						own = append(own, path.Base(f))
					}
				}
				lines = append(lines, fmt.Sprintf("%s: %s times, %s bytes, by %s", fields[2], fields[3], fields[4], strings.Join(own, " < ")))
			case "only", "untraced":
				lines = append(lines, strings.Join(fields, " "))
			}
		}
		if err := os.Remove(name); err != nil {
			panic(err)
		}
	}
	slices.Sort(lines)
	fmt.Println(strings.Join(lines, "\n"))
}

// TestPrograms traces the small programs in testdata. The first time, each build compiles
// the standard library.
func TestPrograms(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			for _, name := range []string{"GOCACHE", "GOMODCACHE"} {
				value, err := exec.Command("go", "env", name).Output()
				if err != nil {
					return err
				}
				env.Setenv(name, strings.TrimSpace(string(value)))
			}
			env.Setenv("GOFLAGS", "")
			env.Setenv("GOPROXY", "off")
			env.Setenv("MSGPATH_SLOW_TESTS", os.Getenv("MSGPATH_SLOW_TESTS"))
			root, err := filepath.Abs("../../..")
			env.Setenv("ROOT", root)
			return err
		},
		RequireExplicitExec: true,
		UpdateScripts:       *golden.Update,
		Condition: func(name string) (bool, error) {
			if name == "slow" {
				return os.Getenv("MSGPATH_SLOW_TESTS") != "", nil
			}
			return false, errors.New("unknown condition")
		},
	})
}

// TestInterrupt: an interrupted go run ends the program too, and its trace is whole.
func TestInterrupt(t *testing.T) {
	dir, traces := t.TempDir(), t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module example.org/daemon\n\ngo 1.26\n",
		"main.go": `package main

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
)

func main() {
	stopped := make(chan os.Signal, 1)
	signal.Notify(stopped, os.Interrupt)
	fmt.Println("ready")
	<-stopped
	_ = bytes.Clone(make([]byte, 5000))
}
`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ready := writerFunc(func(text []byte) {
		if strings.Contains(string(text), "ready") {
			cancel()
		}
	})
	if _, err := Go(ctx, []string{"run", "-C", dir, "."}, Options{Folder: traces, Stdout: ready, Stderr: t.Output()}); err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	names := Traces(traces)
	if len(names) != 1 {
		t.Fatalf("want one trace, have %v", names)
	}
	text, err := os.ReadFile(names[0])
	if err != nil || !strings.Contains(string(text), "copy bytes\t1\t5000") || !strings.HasSuffix(string(text), "lost\t0\n") {
		t.Errorf("the trace lacks the copy, or its end: %v\n%s", err, text)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(text []byte) (int, error) {
	f(text)
	return len(text), nil
}
