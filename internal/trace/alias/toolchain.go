package alias

import (
	"context"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/internal/trace/instrument"
)

// A toolchain is a release of Go with the edits of its standard library.
type toolchain struct {
	root  string
	files map[string][]byte // by absolute name
}

// whyUnsupported returns a clause that says why the check cannot run in an environment, or "".
func whyUnsupported(env gotree.Env) string {
	release, _, _ := strings.Cut(env["GOVERSION"], " ")
	switch platform := env["GOOS"] + "/" + env["GOARCH"]; {
	case platform != "linux/amd64" && platform != "linux/arm64":
		return "it needs Linux on amd64 or arm64, and this is " + platform
	case version.IsValid(release) && version.Compare(release, instrument.Oldest) < 0:
		return "it needs " + instrument.Oldest + " or later"
	}
	return ""
}

func newToolchain(env gotree.Env, scratch string) (tc toolchain, err error) {
	// The go command refuses to overlay files in the module cache, where it keeps the toolchains that
	// it downloads. The name of GOROOT is in no key of the build cache.
	tc.root = filepath.Join(scratch, "goroot")
	if err := os.Symlink(env["GOROOT"], tc.root); err != nil {
		return tc, err
	}
	tc.files, err = standardLibrary(tc.root, env["GOARCH"])
	return tc, err
}

// run is a [gotree.GoCommand].
func (tc toolchain) run(ctx context.Context, dir string, env, args []string) error {
	env = append(env, "GOROOT="+tc.root, "GOTOOLCHAIN=local")
	_, err := command.Output(ctx, dir, env, slices.Concat([]string{filepath.Join(tc.root, "bin", "go")}, args)...)
	return err
}
