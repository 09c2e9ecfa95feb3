package gotree

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/command"
)

// Env is the output of go env. GOMOD and GOWORK are empty if there is no such file.
type Env map[string]string

var (
	modFlag = regexp.MustCompile(`--?mod=(mod|readonly)\b`)

	// droppedFlag matches the words of GOFLAGS that are meant for the user's own go test. -json changes what
	// go list prints, and a build with coverage reads its files past the overlay.
	droppedFlag = regexp.MustCompile(`^["']?--?(json|cover|covermode|coverpkg|coverprofile)(=|["']?$)`)
)

func readEnv(ctx context.Context, dir string) (env Env, err error) {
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
	env["GOFLAGS"] = strings.Join(slices.DeleteFunc(flagWord.FindAllString(env["GOFLAGS"], -1), droppedFlag.MatchString), " ")
	if env["GOWORK"] == "off" {
		env["GOWORK"] = ""
	}
	env["GOWORK"] = inRealDir(env["GOWORK"]) // with a link in GOWORK=$PWD/go.work, no module would contain dir
	if env["GOMOD"] == os.DevNull {
		env["GOMOD"] = ""
	}
	if env["GOMOD"] == "" && env["GOWORK"] == "" {
		return nil, fmt.Errorf("%s is in no Go module: run the check in a directory with go.mod or go.work, or below one", dir)
	}
	return env, nil
}

// Root returns the directory of the module, or else of the workspace.
func (env Env) Root() string {
	if env["GOMOD"] == "" {
		return filepath.Dir(env["GOWORK"])
	}
	return filepath.Dir(env["GOMOD"])
}

// Flag returns the value of a flag in GOFLAGS, which is "" for one without a value, and whether it is there.
func (env Env) Flag(name string) (value string, found bool) {
	for _, word := range flagWord.FindAllString(env["GOFLAGS"], -1) {
		flag := strings.TrimPrefix(strings.TrimLeft(strings.Trim(word, `"'`), "-"), "test.")
		if key, text, _ := strings.Cut(flag, "="); key == name {
			value, found = text, true
		}
	}
	return value, found
}

// flagWord matches a word of GOFLAGS, where quotes can stand only around a whole word.
var flagWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)

// DefaultLimit is the time that one process of a test binary gets, unless GOFLAGS has a -timeout.
const DefaultLimit = 2 * time.Minute

// SuiteLimit returns the time that go test gives to all tests of a package.
func (t *Tree) SuiteLimit() time.Duration {
	if _, isSet := t.Go.Flag("timeout"); isSet {
		return t.Limit
	}
	return 10 * time.Minute
}

// noLimit stands for -timeout=0. It leaves room to add to it.
const noLimit = time.Duration(math.MaxInt64 / 2)

func (env Env) limit() (time.Duration, error) {
	value, found := env.Flag("timeout")
	if !found {
		return DefaultLimit, nil
	}
	limit, err := time.ParseDuration(value)
	if err != nil {
		return 0, fmt.Errorf("GOFLAGS: -timeout=%s: want a duration, such as -timeout=20m", value)
	}
	if limit <= 0 {
		return noLimit, nil
	}
	return limit, nil
}

// passedOn are the test flags of GOFLAGS that neither select nor repeat what runs, nor write files.
var passedOn = []string{"benchmem", "failfast", "fullpath", "parallel", "short", "shuffle", "skip"}

func (env Env) testFlags() (flags []string) {
	for _, name := range passedOn {
		if value, found := env.Flag(name); found {
			flags = append(flags, strings.TrimSuffix("-test."+name+"="+value, "="))
		}
	}
	return flags
}
