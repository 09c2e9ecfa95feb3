package check

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/commits"
	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/command"
)

// A base is the commit that the working tree is compared with, in a temporary directory.
type base struct {
	*tree
	relocation
	commit    string
	generated []string // files of the working tree that git ignores, and that the base uses too
	cache     cache
	reused    int // traces that came from the cache
}

// noBase says why there is no commit to compare with. The lock then takes its place.
type noBase string

func (n noBase) Error() string { return string(n) }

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
		c.note("the working tree is the base, so no change was checked; --base HEAD~ checks the last commit")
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

// notOwnSource matches the paths that ./... leaves out.
var notOwnSource = regexp.MustCompile(`(^|/)(vendor/|node_modules/|testdata/|[._])`)

// copyGenerated gives the base the Go files that git ignores, without which it would not compile.
func (b *base) copyGenerated(ctx context.Context) error {
	root, err := os.OpenRoot(b.to) // follows no link out of the copy
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range untracked(ctx, b.from, "--ignored", "--", "*.go") {
		file := filepath.Join(b.from, name)
		if notOwnSource.MatchString(name) || b.copyOf(file) != "" || b.copyOf(enclosing(filepath.Dir(file), "go.mod")) == "" {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := cmp.Or(root.MkdirAll(filepath.Dir(name), 0o755), root.WriteFile(name, text, 0o600)); err != nil {
			return err
		}
		b.generated = append(b.generated, file)
	}
	return nil
}

// openBase checks the base out and finds its benchmarks.
func (c *check) openBase(ctx context.Context) (*base, error) {
	top, commit, err := c.findBase(ctx)
	if err != nil {
		return nil, err
	}
	dir := nameAsLongAs(top, filepath.Dir(c.scratch))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	c.checkout = dir
	b := &base{commit: commit, relocation: relocation{from: top, to: dir, goEnv: c.env}}
	if err := commits.Checkout(ctx, top, commit, b.to); err != nil {
		return nil, fmt.Errorf("check out %.7s: %w", commit, err)
	}
	if c.env["GOMOD"] != "" && b.copyOf(c.env["GOMOD"]) == "" {
		return nil, noBase("the base does not have this module")
	}
	below, _ := relative(top, c.head.dir)
	if b.tree, err = newTree("the base", filepath.Join(b.to, below), filepath.Join(c.scratch, "base"), c.Options); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(b.dir, 0o755); err != nil { // the change may have added it
		return nil, err
	}
	if err := cmp.Or(b.copyGenerated(ctx), b.configure(ctx)); err != nil {
		return nil, fmt.Errorf("the base, %.7s: %w", commit, err)
	}
	if len(b.generated) > 0 {
		c.note("both sides use the present Go files that git ignores (%d, such as %s), so a change there is not seen", len(b.generated), filepath.Base(b.generated[0]))
	}
	for _, dir := range b.shared {
		c.note("the base commit does not have %s, so both sides use its present files and a change there is not seen", dir)
	}
	if _, err := b.list(ctx, c.Packages, c.bench); err != nil {
		return nil, fmt.Errorf("the base, %.7s: %w", commit, err)
	}
	b.cache, err = openCache(b)
	return b, err
}

// nameAsLongAs returns a random name in dir that has the length of another path, if there is room.
// Code that logs its callers copies and allocates the names of its source files.
func nameAsLongAs(other, dir string) string {
	const leastRandom, longestName = 6, 255
	length := min(max(len(other)-len(dir)-1, leastRandom), longestName)
	name := strings.Repeat("msgpath-", length) + rand.Text()[:leastRandom]
	return filepath.Join(dir, name[:length-leastRandom]+name[len(name)-leastRandom:])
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
		delete(b.programs, program{added.pkg, true})
		adopted = append(adopted, added)
	}
	return adopted, nil
}
