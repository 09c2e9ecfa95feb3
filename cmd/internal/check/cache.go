package check

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"time"

	"github.com/msgpath/msgpath/cmd/internal/check/change"
	"github.com/msgpath/msgpath/cmd/internal/gotree"
)

// maxUnusedAge is how long an unused trace stays in the cache.
const maxUnusedAge = 7 * 24 * time.Hour

// ignoredEnvVar matches the environment variables that differ between shells, terminals and CI jobs. All other
// variables are part of the cache key, because the code under test may read them.
var ignoredEnvVar = regexp.MustCompile(`^((PWD|OLDPWD|SHLVL|_|COLUMNS|LINES|WINDOWID)=|TERM|ITERM_|TMUX|SSH_|VSCODE_|XDG_SESSION_|GIT_|GITHUB_|RUNNER_|ACTIONS_)`)

// A cache stores benchmark traces of the base, the commit with which the working tree is compared. It only saves time,
// so it ignores a directory that cannot be read or written. Its zero value stores nothing.
//
// A cached trace is reused while all of these are unchanged: the commit, the msgpath executable, the toolchain, the
// settings, the environment, the test files, and the files that the base takes from the working tree.
type cache struct {
	dir          string // "" if the user has no cache directory
	inputsDigest []byte // a digest of the inputs that all traces of the base depend on
}

// openCache returns the cache for the base at commit. untracked lists the paths that git ignores, and the directories
// of modules that it does not track. The commit has no version of them, so the base uses the files on disk.
func openCache(c *change.Change, commit string, untracked []string) (cache, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return cache{}, nil
	}
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %q %q %d", commit, c.Head.Dir, c.Head.Go, runtime.NumCPU())
	fmt.Fprintf(sum, " %q", slices.DeleteFunc(slices.Sorted(slices.Values(os.Environ())), ignoredEnvVar.MatchString))
	self, err := os.Executable()
	if err != nil {
		return cache{}, err
	}
	if err := copyFile(sum, self); err != nil {
		return cache{}, err
	}
	// The base is built with some files of the working tree, and may read others at run time.
	fmt.Fprint(sum, digestOf(c.Head, append(slices.Sorted(maps.Keys(c.Head.Overlay)), c.Head.Go["GOWORK"])))
	for _, path := range slices.Concat(untracked, c.OtherFiles) {
		fmt.Fprintf(sum, " %q", path)
		writeFileStats(sum, path)
	}
	opened := cache{dir: filepath.Join(dir, "msgpath", "check"), inputsDigest: sum.Sum(nil)} //msgpath:uncounted of settings, not a message
	opened.evictUnused()
	return opened, nil
}

// digestOf returns a digest of the names and contents of the named files in t.
func digestOf(t *gotree.Tree, names []string) string {
	sum := sha256.New()
	for _, name := range names {
		text, _ := t.ReadFile(name) // an unreadable file fails the build if the build needs it
		fmt.Fprintf(sum, "%q %q", name, text)
	}
	return fmt.Sprintf("%x", sum.Sum(nil)) //msgpath:uncounted of source files, not a message
}

func copyFile(w io.Writer, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

// writeFileStats writes the name, size and modification time of each file below dir, or of dir itself if it is a file.
func writeFileStats(w io.Writer, dir string) {
	_ = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil: // the go command cannot read it either
		case entry.IsDir() && entry.Name() == ".git":
			return filepath.SkipDir
		case !entry.IsDir():
			if info, err := os.Stat(name); err == nil {
				fmt.Fprintf(w, " %q %d %d", name, info.Size(), info.ModTime().UnixNano())
			}
		}
		return nil
	})
}

func (c cache) file(key string) string {
	return filepath.Join(c.dir, fmt.Sprintf("%x.trace", sha256.Sum256(fmt.Append(nil, c.inputsDigest, key)))) //msgpath:uncounted of settings, not a message
}

// get returns the trace that is stored under key, or nil.
func (c cache) get(key string) []byte {
	if c.dir == "" {
		return nil
	}
	_ = os.Chtimes(c.file(key), time.Time{}, time.Now()) // mark the file as used, so that evictUnused keeps it
	data, err := os.ReadFile(c.file(key))
	if err != nil {
		return nil
	}
	return data
}

// put stores a trace. It writes a temporary file and renames it, so that a concurrent check never reads half a trace.
func (c cache) put(key string, data []byte) {
	if c.dir == "" || os.MkdirAll(c.dir, 0o700) != nil {
		return
	}
	partial := filepath.Join(c.dir, "partial-"+rand.Text())
	if os.WriteFile(partial, data, 0o600) != nil || os.Rename(partial, c.file(key)) != nil {
		_ = os.Remove(partial)
	}
}

func (c cache) evictUnused() {
	entries, _ := os.ReadDir(c.dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > maxUnusedAge {
			_ = os.Remove(filepath.Join(c.dir, entry.Name()))
		}
	}
}
