package trace

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // the recorder
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// ToolCommand is the first argument with which the go command calls this program for every
// tool of a traced build. The next are the tool and its arguments.
const ToolCommand = "trace-toolexec"

// Names in the environment of a traced build.
const (
	envEvents   = "MSGPATH_TRACE_EVENTS"   // a user's events, a line each
	envMinBytes = "MSGPATH_TRACE_MINBYTES" // least size of a recorded buffer
	envCompiled = "MSGPATH_TRACE_COMPILED" // a file that gets a byte for each compiled package
)

// hookFile is the name of the file that an instrumented package gets.
const hookFile = "msgpath_hook.go"

var (
	//go:embed recorder/runtime.go.txt
	runtimePart string
	//go:embed recorder/os.go.txt
	osPart string
	//go:embed recorder/cpu_unix.go.txt
	unixPart string
	//go:embed rewrite.go
	rewriteSource string // changes with what it does to a package
	//go:embed fields.go
	fieldsSource string
)

// Tool runs one tool of a traced build and returns its exit code. A compiler is handed
// altered copies of single files, and a linker the settings of the recorder.
func Tool(args []string) int {
	err := tool(args)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "msgpath trace:", err)
		return 2
	}
	return 0
}

func tool(args []string) error {
	if len(args) == 0 {
		return errors.New("the go command calls this; you want: msgpath trace go build")
	}
	tool, args := args[0], args[1:]
	name := strings.TrimSuffix(filepath.Base(tool), ".exe")
	switch {
	case name != "compile" && name != "link":
		return run(tool, args)
	case slices.Contains(args, "-V=full"):
		return answerVersion(tool, args)
	case name == "link":
		absent, err := absentEvents(args)
		if err != nil {
			return err
		}
		settings := []string{"-X=os.msgpathAbsent=" + absent}
		if least := os.Getenv(envMinBytes); least != "" {
			settings = append(settings, "-X=os.msgpathMinBytes="+least)
		}
		return run(tool, append(settings, args...))
	}
	return compile(tool, args)
}

// absentEvents returns a line of the trace for each event of the user's whose package the
// linked program does not have. It warns of a program without package os, which has no recorder.
// The go command gives the linker a file that lists the program's packages.
func absentEvents(args []string) (lines string, err error) {
	at := slices.Index(args, "-importcfg")
	if at < 0 || at+1 == len(args) {
		return "", nil
	}
	packages, err := os.ReadFile(args[at+1])
	if err != nil {
		return "", err
	}
	if !bytes.Contains(packages, []byte("\npackagefile os=")) {
		fmt.Fprintln(os.Stderr, "msgpath trace: this program writes no trace, because it does not have package os")
	}
	for _, text := range strings.Fields(os.Getenv(envEvents)) {
		e, err := parseEvent(text)
		if err != nil {
			return "", err
		}
		if e.pkg != "*" && e.pkg != os.Getenv("TOOLEXEC_IMPORTPATH") && !bytes.Contains(packages, []byte("\npackagefile "+e.pkg+"=")) {
			lines += "untraced\t" + e.String() + "\tis in no package of this program\n"
		}
	}
	return lines, nil
}

func run(tool string, args []string) error {
	c := exec.Command(tool, args...)
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	return c.Run()
}

// answerVersion answers which version of a tool this is. The answer is part of every key of the
// build cache. With a mark of our own in it, no instrumented package ever gets into a
// build that is not traced.
func answerVersion(tool string, args []string) error {
	out, err := exec.Command(tool, args...).Output()
	if err != nil {
		return err
	}
	events, err := parseEvents(strings.Fields(os.Getenv(envEvents)))
	if err != nil {
		return err
	}
	settings := ""
	if strings.HasPrefix(filepath.Base(tool), "link") { // so that a program is linked anew
		settings = os.Getenv(envMinBytes)
	}
	mark := sha256.Sum256(fmt.Append(nil, hook, runtimePart, osPart, unixPart, rewriteSource, fieldsSource, events, settings)) //msgpath:uncounted of this tool's own files
	_, err = fmt.Printf("%s msgpath-trace=%x\n", bytes.TrimSpace(out), mark[:16])
	return err
}

// compile runs the compiler on altered copies of a package's files.
func compile(tool string, args []string) error {
	args, err := expand(args)
	if err != nil {
		return err
	}
	if file, err := os.OpenFile(os.Getenv(envCompiled), os.O_APPEND|os.O_WRONLY, 0); err == nil {
		_, _ = file.WriteString(".") // only progress
		_ = file.Close()
	}
	events, err := parseEvents(strings.Fields(os.Getenv(envEvents)))
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "msgpath-trace-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	// The files come last. An import path may end in .go too, as github.com/nats-io/nats.go.
	texts := make(map[string][]byte)
	for _, arg := range slices.Backward(args) {
		if !strings.HasSuffix(arg, ".go") {
			break
		}
		if texts[arg], err = os.ReadFile(arg); err != nil {
			return err
		}
	}
	// "x [x.test]" is package x compiled for its test.
	pkg, _, _ := strings.Cut(os.Getenv("TOOLEXEC_IMPORTPATH"), " ")
	own := !slices.Contains(args, "-std") && !slices.ContainsFunc(slices.Collect(maps.Keys(texts)), func(name string) bool {
		return strings.Contains(name, "@v") || strings.Contains(filepath.ToSlash(name), "/vendor/")
	})
	changed := rewrite(pkg, own, texts, events)
	if changed == nil {
		changed = make(map[string][]byte)
	}
	switch pkg {
	case "runtime":
		changed["msgpath_runtime.go"] = []byte(runtimePart)
	case "os":
		changed["msgpath_os.go"], changed["msgpath_cpu.go"] = []byte(osPart), []byte(cpuPart())
	}
	for i, name := range slices.Sorted(maps.Keys(changed)) {
		text := changed[name]
		copied := filepath.Join(dir, fmt.Sprintf("%d_%s", i, filepath.Base(name)))
		if at := slices.Index(args, name); at >= 0 {
			text = append([]byte("//line "+name+":1\n"), text...)
			args[at] = copied
		} else {
			args = append(args, copied)
		}
		if err := os.WriteFile(copied, text, 0o600); err != nil {
			return err
		}
	}
	return run(tool, args)
}

// cpuPart returns the part of the recorder that reads the process's CPU time.
func cpuPart() string {
	switch os.Getenv("GOOS") {
	case "windows", "plan9", "js", "wasip1":
		return "package os\n\nfunc msgpathCPU() int { return 0 }\n"
	}
	return unixPart
}

// expand replaces @FILE by the arguments in that file, which the go command writes where a
// line would be too long.
func expand(args []string) (all []string, err error) {
	for _, arg := range args {
		name, inFile := strings.CutPrefix(arg, "@")
		if !inFile {
			all = append(all, arg)
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			all = append(all, strings.NewReplacer(`\\`, `\`, `\n`, "\n").Replace(strings.TrimSuffix(line, "\n")))
		}
	}
	return all, nil
}
