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

	"github.com/msgpath/msgpath/internal/process/command"
)

// Env is the output of go env. GOMOD and GOWORK are empty if there is no such file.
type Env map[string]string

var (
	// nonVendorModFlag matches the -mod flags that make the go command ignore a vendor directory.
	nonVendorModFlag = regexp.MustCompile(`--?mod=(mod|readonly)\b`)

	// droppedFlag matches the flags that readEnv removes from GOFLAGS. The user sets them for go test, but they break
	// this package: -json changes what go list prints, and a build with coverage reads source files without the overlay.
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
	env["GOFLAGS"] = nonVendorModFlag.ReplaceAllString(env["GOFLAGS"], "-mod=readonly")
	flags := flagWord.FindAllString(env["GOFLAGS"], -1)
	env["GOFLAGS"] = strings.Join(slices.DeleteFunc(flags, droppedFlag.MatchString), " ")
	if env["GOWORK"] == "off" {
		env["GOWORK"] = ""
	}
	// dir has no symbolic links. If GOWORK had one, as $PWD/go.work may, no module would contain dir.
	env["GOWORK"] = resolveDirLinks(env["GOWORK"])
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

// Flag returns the value of a flag in GOFLAGS, and whether GOFLAGS has the flag. A flag without a value yields "".
func (env Env) Flag(name string) (value string, found bool) {
	for _, word := range flagWord.FindAllString(env["GOFLAGS"], -1) {
		flag := strings.TrimPrefix(strings.TrimLeft(strings.Trim(word, `"'`), "-"), "test.")
		if key, text, _ := strings.Cut(flag, "="); key == name {
			value, found = text, true
		}
	}
	return value, found
}

// flagWord matches one word of GOFLAGS. The go command allows quotes only around a whole word.
var flagWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)

// DefaultLimit is the timeout for one process of a test binary, unless GOFLAGS has a -timeout.
const DefaultLimit = 2 * time.Minute

// SuiteLimit returns the timeout that go test applies to all tests of a package together.
func (t *Tree) SuiteLimit() time.Duration {
	if _, isSet := t.Go.Flag("timeout"); isSet {
		return t.Limit
	}
	return 10 * time.Minute
}

// noTimeout stands for -timeout=0. It is half the largest Duration, so that adding to it does not overflow.
const noTimeout = time.Duration(math.MaxInt64 / 2)

func (env Env) timeout() (time.Duration, error) {
	value, found := env.Flag("timeout")
	if !found {
		return DefaultLimit, nil
	}
	limit, err := time.ParseDuration(value)
	if err != nil {
		return 0, fmt.Errorf("GOFLAGS: -timeout=%s: want a duration, such as -timeout=20m", value)
	}
	if limit <= 0 {
		return noTimeout, nil
	}
	return limit, nil
}

// forwardedTestFlags are the test flags that are passed from GOFLAGS to a test binary. Flags that select what runs
// (-run, -bench), repeat it (-count) or write files (-cpuprofile) are not among them, although -skip is.
var forwardedTestFlags = []string{"benchmem", "failfast", "fullpath", "parallel", "short", "shuffle", "skip"}

func (env Env) testFlags() (flags []string) {
	for _, name := range forwardedTestFlags {
		if value, found := env.Flag(name); found {
			flags = append(flags, strings.TrimSuffix("-test."+name+"="+value, "="))
		}
	}
	return flags
}
