package trace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/msgpath/msgpath/internal/command"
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

	Progress Display         // for the number of compiled packages; nil is Stderr
	Mode     instrument.Mode // of the programs that it builds
	Program  string          // the go command; "" is the one in PATH
}

// Go runs the go command with args, as build -o relay ./cmd/relay, so that what it builds
// is traced. A command that builds no program, as mod or vet, runs unchanged, so that a script can
// use this in place of go. It returns the command's exit code.
func Go(ctx context.Context, args []string, o Options) (code int, err error) {
	g := parseGo(args)
	if !g.builds() {
		return o.run(ctx, o.program(), args, nil)
	}
	toolexec, flags, err := o.prepare(ctx, g)
	if err != nil {
		return 0, err
	}
	added := []string{toolexec}
	if g.name == "test" {
		added = append(added, uncached)
	}
	start := slices.Concat(g.chdir, []string{g.name}, added)
	var dryRun []string
	if g.hasHarmlessDryRun(flags) {
		dryRun = slices.Concat(start, []string{"-n"}, g.rest)
	}
	return o.run(ctx, o.program(), slices.Concat(start, g.rest), dryRun)
}

func (o Options) program() string { return cmp.Or(o.Program, "go") }

// Make runs make so that the go commands below it are traced. It returns make's exit code.
func Make(ctx context.Context, args []string, o Options) (code int, err error) {
	toolexec, flags, err := o.prepare(ctx, goCommand{})
	if err == nil {
		toolexec, err = quote(toolexec)
	}
	if err != nil {
		return 0, err
	}
	o.Env = append(slices.Clip(o.Env), "GOFLAGS="+strings.Join([]string{toolexec, uncached, flags}, " "))
	return o.run(ctx, "make", args, nil)
}

// uncached is needed because a result from the cache has no trace. A -count of the user's wins.
const uncached = "-count=1"

// prepare checks that a go command can be traced. It returns the flag that does so, and GOFLAGS.
func (o Options) prepare(ctx context.Context, g goCommand) (toolexec, flags string, err error) {
	if err := o.config().Validate(); err != nil {
		return "", "", err
	}
	// The directory decides which release of Go runs.
	setup, err := command.Text(ctx, "", o.Env, slices.Concat([]string{o.program()}, g.chdir, []string{"env", "GOVERSION", "GOFLAGS"})...)
	if err != nil {
		return "", "", err
	}
	release, flags, _ := strings.Cut(setup, "\n")
	if isTooOld(release) {
		return "", "", fmt.Errorf("this is %s: tracing needs %s or later", release, instrument.Oldest)
	}
	if arg := findFlag(append(strings.Fields(flags), g.rest...), "toolexec"); arg != "" {
		return "", "", fmt.Errorf("%s: a traced build needs -toolexec for itself: remove it from the command, or from GOFLAGS", arg)
	}
	self, err := os.Executable()
	if err == nil {
		self, err = quote(self)
	}
	return "-toolexec=" + self + " " + instrument.ToolCommand, flags, err
}

// run runs a program with the environment that the tools of a traced build need. With the arguments
// dryRun, if there are any, the program prints the commands that it has yet to run.
func (o Options) run(ctx context.Context, program string, args, dryRun []string) (code int, err error) {
	compiled, err := os.CreateTemp("", "msgpath-trace-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(compiled.Name())
	defer compiled.Close()

	config := o.config()
	command := exec.CommandContext(ctx, program, args...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, o.Stdout, o.Stderr
	config.Progress, config.Mode = compiled.Name(), o.Mode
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

	p := progress{display: cmp.Or(o.Progress, DisplayOn(o.Stderr)), file: compiled.Name()}
	if dryRun != nil {
		p.dryRun = func(ctx context.Context) []byte {
			dry := exec.CommandContext(ctx, program, dryRun...)
			dry.Env, dry.WaitDelay = command.Env, time.Second
			commands, _ := dry.CombinedOutput() // a failure ends the build too, which reports it
			return commands
		}
	}
	building, finish := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() { p.report(building) })
	err = command.Run()
	finish()
	reporter.Wait()
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return max(1, command.ProcessState.ExitCode()), nil
	}
	return 0, err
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
