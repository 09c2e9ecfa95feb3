package selfbuild

import (
	"context"
	"errors"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/msgpath/msgpath/internal/command"
)

// findGo returns an error unless the go command is installed.
func findGo() error {
	if _, err := exec.LookPath("go"); err != nil {
		return errors.New("the go command is not on PATH: install Go (https://go.dev/dl)")
	}
	return nil
}

// Build compiles a package of the module, such as cmd/msgpath, with a build tag.
func (s Source) Build(ctx context.Context, pkg, tag, output string) error {
	if err := findGo(); err != nil {
		return err
	}
	output, err := filepath.Abs(output)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "msgpath-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)

	flags, env := s.inherited()
	env = append(env, "GOTMPDIR="+work) // an interrupted go leaves its files behind
	dir, mode := s.Dir, "-mod=readonly"
	if dir == "" {
		dir, mode, env = filepath.Join(work, "module"), "-mod=mod", append(env, "GOWORK=off")
		if s.downloaded {
			// Its checksum is known. A private version is not in the checksum database, and
			// GOPRIVATE may have been set for go install alone.
			private, _ := command.Text(ctx, "", nil, "go", "env", "GONOSUMDB") // a broken go fails below
			env = append(env, fmt.Sprintf("GONOSUMDB=%s,%s", modulePath, private))
		}
		if err := s.writeModule(dir); err != nil {
			return err
		}
		if _, err := command.Output(ctx, dir, env, "go", "list", mode, modulePath+"/"+pkg); err != nil {
			return fmt.Errorf("cannot download %s (check the network, GOPROXY and GOPRIVATE): %w", s, err)
		}
	}
	args := append([]string{"go", "build", mode, "-tags=" + tag, "-o", output}, flags...)
	if _, err := command.Output(ctx, dir, env, append(args, modulePath+"/"+pkg)...); err != nil {
		return fmt.Errorf("compile %s of %s: %w", pkg, s, err)
	}
	return nil
}

// inherited returns the flags and environment of the running binary's build. With them the new
// program performs like this one, and its dependencies are already in the build cache.
func (s Source) inherited() (flags, env []string) {
	stamp := "-buildvcs=false"
	for _, setting := range s.settings {
		switch key := setting.Key; {
		case key == "vcs":
			stamp = "-buildvcs=auto"
		case key == "-trimpath", key == "-race", key == "-gcflags":
			flags = append(flags, key+"="+setting.Value)
		case key == "CGO_ENABLED", strings.HasPrefix(key, "GO"):
			env = append(env, key+"="+setting.Value)
		}
	}
	return append(flags, stamp), env
}

// writeModule writes a module that requires this version. Unlike go install with a version, a
// build in it needs no network if the module cache has the source. Its go.sum makes go reject
// source that differs from the running binary's.
func (s Source) writeModule(dir string) error {
	mod := fmt.Appendf(nil, "module selfbuild\ngo 1.21\nrequire %s %s\n", modulePath, s.version)
	if version.IsValid(runtime.Version()) { // go install may have switched toolchains
		mod = fmt.Appendf(mod, "toolchain %s\n", runtime.Version())
	}
	var sums []byte
	for _, m := range s.verified {
		sums = fmt.Appendln(sums, m.Path, m.Version, m.Sum)
	}
	return errors.Join(
		os.Mkdir(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "go.mod"), mod, 0o600),
		os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600),
	)
}
