package main

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

var (
	// codeBlock is a fenced block: its language, when it runs, the exit code of its commands, and its text.
	codeBlock = regexp.MustCompile("(?ms)^```(\\w*)(?: (\\w+))?(?: exit=(\\d))?\n(.*?)^```$")
	// fileName ends the first line of a file, as a comment.
	fileName = regexp.MustCompile(`^[^\n]* // ([\w.]+)\n`)
)

// The sections that need a C compiler have their own tests.
func TestGatingPage(t *testing.T) {
	page := readPage(t, "docs/gating.md")
	for _, heading := range []string{otherLanguages, copiesRecipe} {
		page = strings.Replace(page, section(t, "docs/gating.md", heading), "", 1)
	}
	newReader(t).follow(page)
}

func TestCountersPage(t *testing.T) { newReader(t).follow(readPage(t, "docs/counters.md")) }

func TestCheckPage(t *testing.T) {
	testutil.Slow(t)
	if runtime.GOOS != "linux" {
		t.Skip("the page shows the run-time aliasing check, which exists only on Linux")
	}
	newReader(t).follow(readPage(t, "docs/check.md"))
}

func TestTracePage(t *testing.T) {
	testutil.Slow(t)
	newReader(t).follow(readPage(t, "docs/trace.md"))
}

// The README shows the check of an edit in the manual.
func TestReadmeCheck(t *testing.T) {
	testutil.Slow(t)
	r := newReader(t)
	edit, _, _ := strings.Cut(section(t, "docs/check.md", "### 2. Add a copy"), "```sh slow exit=1\nmsgpath check")
	r.follow(section(t, "docs/check.md", "### 1. Set up") + edit)
	r.follow(section(t, "README.md", "## Check your own code"))
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// section returns the text from a heading of a page to the next one.
func section(t *testing.T, name, heading string) string {
	t.Helper()
	_, text, found := strings.Cut("\n"+readPage(t, name), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", name, heading)
	}
	text, _, _ = strings.Cut(text, "\n##")
	return text
}

// A reader does what a page says, in an empty directory next to this checkout.
type reader struct {
	*testing.T
	root, dir string
	proxy     string // the user's GOPROXY
}

func newReader(t *testing.T) *reader {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{T: t, root: root, proxy: os.Getenv("GOPROXY")}
	for _, variable := range testutil.CheckEnvironment(t, t.TempDir()) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	r.newDir()
	return r
}

func (r *reader) newDir() {
	r.dir = filepath.Join(r.TempDir(), "work")
	if err := errors.Join(os.Mkdir(r.dir, 0o755), os.Symlink(r.root, filepath.Join(r.dir, "../msgpath"))); err != nil {
		r.Fatal(err)
	}
}

// save writes a block that names its file, and reports whether it does. A go.mod starts a new directory.
func (r *reader) save(text string) bool {
	name := fileName.FindStringSubmatch(text)
	if name == nil {
		return false
	}
	if name[1] == "go.mod" {
		r.newDir()
		r.Setenv("GOFLAGS", "")
	}
	if err := os.WriteFile(filepath.Join(r.dir, name[1]), []byte(text), 0o644); err != nil {
		r.Fatal(err)
	}
	return true
}

// follow saves the files of a text, runs its commands, and looks for each line that it shows of
// their output. Only blocks marked "download" may use the module proxy. These and the blocks
// marked "slow" run if MSGPATH_SLOW_TESTS is set. Commands must succeed, unless their block has a mark
// such as exit=1.
func (r *reader) follow(text string) {
	printed, skipped, ran := "", false, false
	for _, block := range codeBlock.FindAllStringSubmatch(shown.ReplaceAllString(text, ""), -1) {
		switch language, mark, text := block[1], block[2], block[4]; {
		case r.save(text):
		case language == "sh":
			if r.Setenv("GOPROXY", "off"); mark == "download" {
				r.Setenv("GOPROXY", r.proxy)
			}
			if skipped = (mark == "download" || mark == "slow") && !testutil.SlowEnabled(); !skipped {
				printed, ran = r.runFor(cmp.Or(block[3], "0"), text), true
			}
		case !skipped:
			for line := range strings.Lines(text) {
				if !strings.Contains(printed, strings.TrimSuffix(strings.TrimSpace(line), " …")) {
					r.Errorf("the page shows %q, the commands print:\n%s", line, printed)
				}
			}
		}
	}
	if !ran {
		r.Error("the page has no command")
	}
}

// runFor returns the output of a script that must end with an exit code.
func (r *reader) runFor(exit, text string) string {
	script := exec.CommandContext(r.Context(), "sh", "-e", "-c", text)
	script.Dir = r.dir
	out, err := script.CombinedOutput()
	if strconv.Itoa(script.ProcessState.ExitCode()) != exit {
		r.Fatalf("got %v, want exit code %s:\n%s\n%s", err, exit, text, out)
	}
	return string(out)
}
