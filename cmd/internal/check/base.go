package check

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/commits"
	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/command"
)

// A base is the working tree without its change, in a temporary directory.
type base struct {
	*tree
	relocation
	commit   string
	change   *commits.Change // of the working tree since commit
	isBroken bool            // the go command cannot list its packages
	cache    cache
	reused   int // traces that came from the cache
}

// noBase says why there is no commit to compare with. The lock then takes its place.
type noBase string

func (n noBase) Error() string { return string(n) }

// forgetHookEnvironment unsets what git exports to hooks, if the repository can be found without it. With
// GIT_DIR, git takes the working directory for the root, and a test that runs git would act on the
// user's repository.
func forgetHookEnvironment(dir string) {
	if enclosing(dir, ".git") == "" {
		return
	}
	for _, name := range []string{"GIT_DIR", "GIT_COMMON_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_PREFIX"} {
		_ = os.Unsetenv(name) // it fails only for a malformed name
	}
}

// findBase returns the root of the repository and the commit to compare with.
func (c *check) findBase(ctx context.Context) (top, commit string, err error) {
	dir := c.head.dir
	if enclosing(dir, ".git") == "" && os.Getenv("GIT_DIR") == "" {
		return "", "", noBase("this is no git repository")
	}
	if top, err = command.Text(ctx, dir, nil, "git", "rev-parse", "--show-toplevel"); errors.Is(err, exec.ErrNotFound) {
		return "", "", noBase("git is not installed")
	} else if err != nil {
		return "", "", err
	}
	head, err := commits.Resolve(ctx, dir, "HEAD")
	if err != nil {
		return "", "", cmp.Or[error](ctx.Err(), noBase("the branch has no commit yet"))
	}
	origin, remedy := c.Base, "name a commit to compare with in --base"
	if c.Base == "" {
		commit, origin, err = commits.MergeBase(ctx, dir)
		origin = "the merge base with " + origin
	} else if commit, err = commits.Resolve(ctx, dir, c.Base); err != nil {
		err, remedy = fmt.Errorf("--base: %w", err), "name a commit, a branch or a tag"
	}
	unchanged := commit == head && !commits.Dirty(ctx, top) && len(untracked(ctx, top, "--", "*.go", "*.s", "*.c", "*.h", "*testdata/*")) == 0
	if fetch := commits.Unshallow(ctx, dir); fetch != "" && (err != nil || unchanged && c.Base == "" && !c.Update) {
		return "", "", fmt.Errorf("this shallow clone lacks the commit to compare with; to fetch it, run:\n%s", fetch)
	}
	if err != nil {
		return "", "", fmt.Errorf("%w: %s", err, remedy)
	}
	c.logf("comparing with %.7s (%s)", commit, origin)
	if unchanged {
		c.caveat("no change was checked")
		c.note("the working tree is the base; --base HEAD~ checks the last commit")
	}
	if shared, _ := command.Text(ctx, dir, nil, "git", "merge-base", head, commit); shared != "" && shared != commit {
		c.note("%s has commits that HEAD lacks, and they count as undone; --base %.7s is the merge base", c.Base, shared)
	}
	return filepath.Clean(top), commit, nil
}

// untracked returns the files that git ls-files selects among those that are not committed.
func untracked(ctx context.Context, top string, args ...string) []string {
	// What is wrong with the repository shows when the base is checked out.
	names, _ := command.Text(ctx, top, nil, append([]string{"git", "ls-files", "-z", "--others", "--exclude-standard"}, args...)...)
	return strings.FieldsFunc(names, func(c rune) bool { return c == 0 })
}

// ignoredSources returns the Go files of the working tree's packages that git ignores.
func (b *base) ignoredSources(head *tree) (names []string) {
	for _, p := range head.packages {
		dir, _ := relative(b.from, p.Dir)
		for _, file := range sourceFiles(p) {
			name := filepath.ToSlash(filepath.Join(dir, file))
			if slices.ContainsFunc(b.change.Ignored, func(path string) bool { return strings.HasPrefix(name+"/", path+"/") }) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// openBase checks the base out and finds its benchmarks.
func (c *check) openBase(ctx context.Context) (*base, error) {
	top, commit, err := c.findBase(ctx)
	if err != nil {
		return nil, err
	}
	b := &base{commit: commit, relocation: relocation{from: top, goEnv: c.env}}
	if b.change, err = commits.Since(ctx, top, commit); err != nil {
		return nil, err
	}
	if err := c.openCopy(ctx, b, "the base", b.change.Undo); err != nil {
		return nil, err
	}
	if names := b.ignoredSources(c.head); len(names) > 0 {
		c.note("both sides use the present Go files that git ignores (%d, such as %s), so a change there is not seen", len(names), names[0])
	}
	for _, dir := range b.shared {
		c.note("the base commit does not have %s, so both sides use its present files and a change there is not seen", dir)
	}
	b.cache, err = openCache(b)
	return b, err
}

// openCopy makes the directory of b, fills it with write, and finds its benchmarks.
func (c *check) openCopy(ctx context.Context, b *base, name string, write func(ctx context.Context, dir string) error) (err error) {
	if b.to, err = makeBaseDir(b.from, filepath.Dir(c.scratch)); err != nil {
		return err
	}
	c.copies = append(c.copies, b.to)
	if err := write(ctx, b.to); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if c.env["GOMOD"] != "" && b.copyOf(c.env["GOMOD"]) == "" {
		return noBase(name + " does not have this module")
	}
	below, _ := relative(b.from, c.head.dir)
	if b.tree, err = c.newTree(name, filepath.Join(b.to, below), fmt.Sprint("copy", len(c.copies))); err != nil {
		return err
	}
	if err := os.MkdirAll(b.dir, 0o755); err != nil { // the change may have added it
		return err
	}
	if err = b.configure(ctx); err == nil {
		_, err = b.list(ctx, c.Packages, c.bench)
	}
	if b.isBroken = err != nil; b.isBroken {
		c.logf("in %s: %v", name, err)
	}
	return nil
}

// makeBaseDir makes the directory of a repository's base in a temporary directory.
//
// Its name is the same in every check, because the directory is part of the keys of Go's build cache. If
// another check has taken that name, it is random.
func makeBaseDir(top, temporary string) (string, error) {
	digest := sha256.Sum256([]byte(top)) //msgpath:uncounted of a path, not a message
	dir := nameAsLongAs(top, temporary, fmt.Sprintf("%x", digest))
	if os.Mkdir(dir, 0o700) == nil {
		return dir, nil
	}
	dir = nameAsLongAs(top, temporary, rand.Text())
	return dir, os.Mkdir(dir, 0o700)
}

// nameAsLongAs returns a name in dir that ends with some of unique, and has the length of another path if
// there is room. Code that logs its callers copies and allocates the names of its source files.
func nameAsLongAs(other, dir, unique string) string {
	const (
		uniqueLength = 6
		longestName  = 255
	)
	length := min(max(len(other)-len(dir)-1, uniqueLength), longestName)
	padding := strings.Repeat("msgpath-", length)[:length-uniqueLength]
	return filepath.Join(dir, padding+unique[:uniqueLength])
}

// configure makes the go command build the base as it builds the working tree.
func (b *base) configure(ctx context.Context) (err error) {
	env := b.goEnv
	// Counts depend on the release of Go, and the base's go.mod may ask for another.
	toolchain := "local"
	if local, _ := command.Text(ctx, b.dir, []string{"GOTOOLCHAIN=local", "GOWORK=off"}, "go", "env", "GOVERSION"); local != env["GOVERSION"] {
		toolchain, _, _ = strings.Cut(env["GOVERSION"], " ")
	}
	work := "off"
	if file := b.workspace(); file != "" {
		work, err = b.goWork(file, b.scratch)
	} else if root := filepath.Dir(b.copyOf(env["GOMOD"])); !env.vendors(root) {
		err = b.goMod(root)
	}
	b.env = []string{"GOFLAGS=" + env["GOFLAGS"], "GOWORK=" + work, "GOTOOLCHAIN=" + toolchain}
	return err
}

// workspace returns the base's go.work, or "". One that is not committed applies to both sides.
func (b *base) workspace() string {
	ours := b.goEnv["GOWORK"]
	if os.Getenv("GOWORK") == "" {
		committed := enclosing(b.dir, "go.work")
		if _, inside := relative(b.to, committed); inside {
			return committed
		}
	}
	return cmp.Or(b.copyOf(ours), ours)
}

// useOwnEvents replaces the events that the working tree's settings add with those of the base's,
// and reports whether they differ. The base may lack a function that the change has introduced or
// renamed, and an event for it fails the build.
func (b *base) useOwnEvents() bool {
	var own trace.Settings
	name := trace.FindSettings(b.dir)
	if _, inside := relative(b.to, name); inside {
		own, _ = trace.ReadSettings(name) // settings that are not valid add no events
	}
	differ := !slices.Equal(own.Events, b.settings.Events)
	b.settings.Events = own.Events
	return differ
}

// adopt copies the test files that declare the benchmarks into the base, and returns the
// benchmarks whose packages the base has.
func (b *base) adopt(head *tree, benchmarks []benchmark) (adopted []benchmark, err error) {
	for _, added := range benchmarks {
		from, to := head.packages[added.pkg], b.packages[added.pkg]
		if to == nil || to.Dir == "" || !b.owns(to.Dir) {
			continue
		}
		file := from.files[added.function]
		text, err := os.ReadFile(filepath.Join(from.Dir, file))
		if err != nil {
			return nil, err
		}
		if err := overwrite(filepath.Join(to.Dir, file), text); err != nil {
			return nil, err
		}
		to.adopted = append(to.adopted, string(text))
		delete(b.programs, program{pkg: added.pkg, traced: true})
		adopted = append(adopted, added)
	}
	return adopted, nil
}
