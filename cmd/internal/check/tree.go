package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/command"
)

// A tree is one side of the comparison: the working tree, or a copy of the base.
type tree struct {
	name     string   // for messages
	dir      string   // where the go command runs
	env      []string // of the go command
	scratch  string
	settings trace.Settings
	test     testOptions
	log      io.Writer

	modules       []string              // directories of the main module, or of all in the workspace
	patterns      []string              // of packages, with one for each module below a wildcard
	wildcardRoots []string              // directories below which the user has asked for all packages
	packages      map[string]*goPackage // by import path
	benchmarks    []benchmark
	programs      map[program]built
}

// A program is the test binary of a package.
type program struct {
	pkg     string
	traced  bool
	covered string // packages that have coverage, as -coverpkg takes them
}

type built struct {
	file string
	err  error
}

// A failure is a benchmark that does not build or pass. It makes a run invalid, whereas any other
// error ends the check.
type failure struct {
	why, output string
	timedOut    bool
}

const doesNotBuild = "its package does not build"

func (f *failure) Error() string { return f.why }

// newTree returns a tree that builds its programs in a new directory of c.scratch.
func (c *check) newTree(name, dir, scratch string) (*tree, error) {
	test, err := parseTestOptions(c.env["GOFLAGS"])
	if err != nil {
		return nil, err
	}
	t := &tree{
		name:     name,
		dir:      dir,
		scratch:  filepath.Join(c.scratch, scratch),
		settings: c.Settings,
		test:     test,
		log:      c.Log,
		packages: make(map[string]*goPackage),
		programs: make(map[program]built),
	}
	return t, os.Mkdir(t.scratch, 0o700)
}

func (t *tree) has(b benchmark) bool { return slices.Contains(t.benchmarks, b) }

// goEnvironment is the output of go env.
type goEnvironment map[string]string

func readGoEnvironment(ctx context.Context, dir string) (env goEnvironment, err error) {
	out, err := command.Output(ctx, dir, nil, "go", "env", "-json")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(out, &env); err != nil {
		return nil, fmt.Errorf("read the output of go env: %w", err)
	}
	delete(env, "GOGCCFLAGS") // names a new temporary directory each time
	// With -mod=mod the go command would edit go.mod.
	env["GOFLAGS"] = modFlag.ReplaceAllString(env["GOFLAGS"], "-mod=readonly")
	env["GOFLAGS"] = jsonFlag.ReplaceAllString(env["GOFLAGS"], " ") // it is meant for go test, and changes what go list prints
	if env["GOWORK"] == "off" {
		env["GOWORK"] = ""
	}
	if env["GOMOD"] == os.DevNull {
		env["GOMOD"] = ""
	}
	if env["GOMOD"] == "" && env["GOWORK"] == "" {
		return nil, fmt.Errorf("%s is in no Go module: run the check in a directory with go.mod or go.work, or below one", dir)
	}
	return env, nil
}

var (
	modFlag  = regexp.MustCompile(`--?mod=(mod|readonly)\b`)
	jsonFlag = regexp.MustCompile(`(^|\s)--?json(=\w+)?(\s|$)`)
)

// vendors reports whether the go command takes dependencies from the vendor directory in dir.
func (env goEnvironment) vendors(dir string) bool {
	return exists(filepath.Join(dir, "vendor", "modules.txt")) && !modFlag.MatchString(env["GOFLAGS"])
}

// build returns the file of a program, which it builds on first use.
func (t *tree) build(ctx context.Context, p program) (string, error) {
	b, done := t.programs[p]
	if !done {
		for other, b := range t.programs { // packages are traced one after another, and a binary is large
			if other.traced && (other.covered == "") == (p.covered == "") {
				_ = os.Remove(b.file)
				delete(t.programs, other)
			}
		}
		b.file, b.err = t.compile(ctx, p)
		t.programs[p] = b
	}
	return b.file, b.err
}

func (t *tree) compile(ctx context.Context, p program) (string, error) {
	dir, err := os.MkdirTemp(t.scratch, "build-")
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, filepath.Base(p.pkg)+".test")
	if runtime.GOOS == "windows" {
		file += ".exe"
	}
	args := []string{"test", "-C", t.dir, "-c", "-vet=off", "-o", file}
	log := t.log
	if p.covered != "" {
		args = append(args, "-covermode=atomic", "-coverpkg="+p.covered)
		log = io.Discard // it warns of each covered package that the tests do not import
	}
	args = append(args, p.pkg)
	if !p.traced {
		_, err := command.Output(ctx, "", t.env, append([]string{"go"}, args...)...)
		if failed, ok := errors.AsType[*command.Error](err); ok {
			err = &failure{why: doesNotBuild, output: failed.Stderr}
		}
		return file, err
	}
	code, err := trace.Go(ctx, args, trace.Options{Settings: t.settings, Env: t.env, Stdout: log, Stderr: log})
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err == nil && code != 0:
		return "", &failure{why: doesNotBuild}
	}
	return file, err
}

// enclosing returns the file with a name in dir or the nearest directory above, or "".
func enclosing(dir, name string) string {
	for ; !exists(filepath.Join(dir, name)); dir = filepath.Dir(dir) {
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
	return filepath.Join(dir, name)
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// relative returns a path relative to dir, and whether it is dir or within it.
func relative(dir, path string) (string, bool) {
	rest, err := filepath.Rel(dir, path)
	return rest, err == nil && filepath.IsLocal(rest)
}
