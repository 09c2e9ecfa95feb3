package alias

import (
	"bytes"
	"context"
	"embed"
	"go/version"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
)

// injected has the source of package fence, and the file that replaces fence/host_linux.go in a test binary.
//
//go:embed inject fence/*_linux.go
var injected embed.FS

// fencePath is the import path under which a test binary has package fence. As part of the standard library, fence can
// be imported by every module, whatever its go.mod and vendor directory say. It takes over an existing path, because
// the go command requires the directory of a standard package to exist on disk. runtime/asan is empty without -asan.
const fencePath = "runtime/asan"

// A toolchain is a release of Go with package fence in its standard library.
type toolchain struct {
	root  string            // a symbolic link to GOROOT
	files map[string][]byte // the overlay that adds package fence, by absolute file name
}

// whyUnsupported returns a clause that says why the check cannot run in an environment, or "".
func whyUnsupported(env gotree.Env) string {
	release, _, _ := strings.Cut(env["GOVERSION"], " ")
	switch {
	case !instrument.HasHooks(env["GOOS"], env["GOARCH"]):
		return "it needs Linux on amd64 or arm64, and this is " + env["GOOS"] + "/" + env["GOARCH"]
	case version.IsValid(release) && version.Compare(release, instrument.Oldest) < 0:
		return "it needs " + instrument.Oldest + " or later"
	}
	return ""
}

func newToolchain(env gotree.Env, scratch string) (toolchain, error) {
	// The go command refuses to overlay files in the module cache, where it keeps the toolchains that it downloads, so
	// GOROOT is reached through a link. That causes no recompilation, because the keys of the build cache do not
	// include GOROOT's path.
	tc := toolchain{root: filepath.Join(scratch, "goroot"), files: make(map[string][]byte)}
	if err := os.Symlink(env["GOROOT"], tc.root); err != nil {
		return tc, err
	}
	names, _ := fs.Glob(injected, "fence/*") // the pattern is valid
	for _, name := range names {
		source := name
		if name == "fence/host_linux.go" {
			source = "inject/host.go.txt"
		}
		text, err := injected.ReadFile(source)
		if err != nil {
			return tc, err
		}
		text = bytes.Replace(text, []byte("package fence\n"), []byte("package "+path.Base(fencePath)+"\n"), 1)
		tc.files[filepath.Join(tc.root, "src", fencePath, path.Base(name))] = text
	}
	return tc, nil
}

// command returns the go command of the toolchain.
func (tc toolchain) command(idle IdleGo) gotree.GoCommand {
	return func(ctx context.Context, dir string, env, args []string) error {
		env = append(env, "GOROOT="+tc.root, "GOTOOLCHAIN=local")
		return idle(filepath.Join(tc.root, "bin", "go"))(ctx, dir, env, args)
	}
}
