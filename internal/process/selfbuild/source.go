package selfbuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/msgpath/msgpath/internal/process/command"
)

const modulePath = "github.com/msgpath/msgpath"

// A Source is the source code of msgpath: either a checkout or a version of the module.
type Source struct {
	Dir string // the checkout; "" for a module version

	version           string
	isFromModuleCache bool                 // the running binary was built from the module cache
	modulesWithSums   []*debug.Module      // modules whose checksums the running binary records
	buildSettings     []debug.BuildSetting // the settings that the running binary was built with
}

// Own returns the source that the running binary was built from.
func Own() (Source, error) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Source{}, errors.New("this binary has no build information")
	}
	self, err := os.Executable()
	if err != nil {
		return Source{}, err
	}
	stat, err := os.Stat(self)
	if err != nil {
		return Source{}, err
	}
	_, file, _, _ := runtime.Caller(0)
	return locate(info, filepath.Join(filepath.Dir(file), "..", "..", ".."), stat.ModTime())
}

// locate finds the source of a binary that was compiled in dir at builtAt. If the binary was built with -trimpath, dir
// is a relative path, and the checkout cannot be found.
func locate(info *debug.BuildInfo, dir string, builtAt time.Time) (Source, error) {
	s := Source{buildSettings: info.Settings}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Sum != "" {
			s.modulesWithSums = append(s.modulesWithSums, m)
		}
		hasCleanVersion := semver.IsValid(m.Version) && semver.Build(m.Version) == "" // not +dirty
		if m.Path == modulePath && m.Replace == nil && hasCleanVersion {
			s.version = m.Version
			s.isFromModuleCache = m.Sum != ""
		}
	}
	if s.isFromModuleCache {
		return s, nil
	}
	switch err := checkUnchanged(dir, builtAt); {
	case err == nil:
		s.Dir = dir
	case s.version == "":
		return s, fmt.Errorf("this binary records no version that can be downloaded, and %w", err)
	}
	return s, nil
}

// IsCheckout reports whether dir is the root of msgpath's source.
func IsCheckout(dir string) bool {
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return err == nil && modfile.ModulePath(text) == modulePath
}

// checkUnchanged returns an error unless dir is a checkout whose go.mod and non-test Go files have not changed
// since builtAt.
func checkUnchanged(dir string, builtAt time.Time) error {
	if !filepath.IsAbs(dir) || !IsCheckout(dir) {
		return errors.New("its checkout cannot be found")
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == ".git" || name == "out"):
			return fs.SkipDir
		case name != "go.mod" && !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}
		stat, err := entry.Info()
		if err == nil && stat.ModTime().After(builtAt) {
			err = fmt.Errorf("%s has changed since it was built", filepath.Join(dir, name))
		}
		return err
	})
}

// String returns the checkout's directory, or module@version.
func (s Source) String() string { return cmp.Or(s.Dir, modulePath+"@"+s.version) }

// Revision returns the abbreviated commit hash or the release version of the source, or "" if it is unknown.
func (s Source) Revision(ctx context.Context) string {
	if s.Dir == "" {
		commit, _ := module.PseudoVersionRev(s.version) // a release version names no commit
		return cmp.Or(commit, s.version)
	}
	commit, _ := command.Text(ctx, s.Dir, nil, "git", "describe", "--always", "--abbrev=12", "--exclude=*", "--dirty=+dirty") // the source may be in no repository
	return commit
}
