package trace

import (
	"context"
	"errors"
	"fmt"
	"go/version"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/msgpath/msgpath/internal/procgroup"
	"github.com/msgpath/msgpath/internal/trace/instrument"
)

// Options of a traced go command.
type Options struct {
	Settings
	Folder string   // for the traces of programs that the command runs; "" is for none
	Env    []string // added to the environment
	Stdout io.Writer
	Stderr io.Writer
}

// traced are the go commands that compile.
var traced = []string{"build", "install", "run", "test"}

// RunsPrograms reports whether a go command runs what it builds.
func RunsPrograms(args []string) bool {
	at := commandIn(args)
	return at >= 0 && (args[at] == "run" || args[at] == "test" && !slices.Contains(args, "-c"))
}

// commandIn returns where the command's name stands in the arguments of go, behind -C DIR.
func commandIn(args []string) int {
	return slices.IndexFunc(args, func(arg string) bool { return slices.Contains(traced, arg) })
}

// Go runs the go command with args, as build -o relay ./cmd/relay, so that what it builds
// is traced. It returns the command's exit code.
func Go(ctx context.Context, args []string, o Options) (code int, err error) {
	at := commandIn(args)
	if at < 0 {
		return 0, fmt.Errorf("go %s: want go build, go install, go run or go test", strings.Join(args, " "))
	}
	config := o.config()
	if err := config.Validate(); err != nil {
		return 0, err
	}
	setup, err := exec.CommandContext(ctx, "go", "env", "GOVERSION", "GOFLAGS").Output()
	if err != nil {
		return 0, fmt.Errorf("go env: %w", err)
	}
	release, flags, _ := strings.Cut(string(setup), "\n")
	if version.Compare(release, instrument.Oldest) < 0 {
		return 0, fmt.Errorf("this is %s: tracing needs %s or later", release, instrument.Oldest)
	}
	for _, arg := range append(strings.Fields(flags), args...) {
		if name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "="); name == "toolexec" && strings.HasPrefix(arg, "-") {
			return 0, fmt.Errorf("%s: a traced build needs -toolexec for itself: remove it from the command, or from GOFLAGS", arg)
		}
		if arg == "--args" || arg == "-args" {
			break
		}
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	compiled, err := os.CreateTemp("", "msgpath-trace-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(compiled.Name())
	defer compiled.Close()

	// -C must stay the first flag.
	flag := at + 1
	if flag < len(args) {
		switch name, _, joined := strings.Cut(args[flag], "="); {
		case name != "-C" && name != "--C":
		case joined:
			flag++
		default:
			flag += 2
		}
	}
	added := []string{fmt.Sprintf("-toolexec='%s' %s", self, instrument.ToolCommand)}
	if args[at] == "test" {
		added = append(added, "-count=1") // a result from the cache has no trace; a -count of the user's wins
	}
	args = slices.Insert(slices.Clone(args), min(flag, len(args)), added...)
	command := exec.CommandContext(ctx, "go", args...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, o.Stdout, o.Stderr
	config.Progress = compiled.Name()
	command.Env = slices.Concat(os.Environ(), o.Env, []string{config.Environment()})
	if o.Folder != "" {
		folder, err := filepath.Abs(o.Folder) // the program may run elsewhere, as tests do
		if err != nil {
			return 0, err
		}
		command.Env = append(command.Env, "MSGPATH_TRACE="+folder)
	}
	// An interrupt must reach the traced program too. A terminal signals everybody in the
	// group; elsewhere the programs have a group of their own, and Cancel does it.
	group := !isatty.IsTerminal(os.Stdin.Fd())
	if group {
		procgroup.Isolate(command)
	}
	command.Cancel = func() error {
		if group {
			return procgroup.Signal(command.Process, syscall.SIGINT)
		}
		return nil
	}
	command.WaitDelay = 10 * time.Second

	done := make(chan struct{})
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		reportProgress(done, compiled, o.Stderr)
	}()
	err = command.Run()
	close(done)
	<-reported
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return max(1, command.ProcessState.ExitCode()), nil
	}
	return 0, err
}

// reportProgress says every ten seconds how many packages are compiled, as long as there
// are new ones.
func reportProgress(done <-chan struct{}, compiled *os.File, w io.Writer) {
	tick := time.NewTicker(10 * time.Second)
	defer tick.Stop()
	for last := int64(0); ; {
		select {
		case <-done:
			return
		case <-tick.C:
			info, err := compiled.Stat()
			if err != nil || info.Size() == last {
				continue
			}
			if last == 0 {
				fmt.Fprintln(w, "msgpath: packages that were never traced with these settings are recompiled, which can take minutes")
			}
			last = info.Size()
			fmt.Fprintf(w, "msgpath: %d packages compiled\n", last)
		}
	}
}

// Traces returns the traces in a folder.
func Traces(folder string) (names []string) {
	entries, _ := os.ReadDir(folder) // a missing folder has none
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".trace" {
			names = append(names, filepath.Join(folder, entry.Name()))
		}
	}
	return names
}
