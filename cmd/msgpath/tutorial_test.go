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
	// codeBlock matches a fenced block. Its groups are the language, a mark such as "slow", the exit code and the text.
	codeBlock = regexp.MustCompile("(?ms)^```(\\w*)(?: (\\w+))?(?: exit=(\\d))?\n(.*?)^```$")
	// fileName matches a block whose first line ends in a comment with a file name, such as "// go.mod".
	fileName = regexp.MustCompile(`^[^\n]* // ([\w.]+)\n`)
)

// TestGatingPage skips the sections that need a C compiler, which recipe_test.go covers.
func TestGatingPage(t *testing.T) {
	page := readPage(t, "docs/gating.md")
	for _, heading := range []string{otherLanguagesHeading, copiesRecipeHeading} {
		page = strings.Replace(page, section(t, "docs/gating.md", heading), "", 1)
	}
	newPageRunner(t).follow(page)
}

func TestCountersPage(t *testing.T) { newPageRunner(t).follow(readPage(t, "docs/counters.md")) }

func TestCheckPage(t *testing.T) {
	testutil.Slow(t)
	if runtime.GOOS != "linux" {
		t.Skip("the page shows the run-time aliasing check, which exists only on Linux")
	}
	newPageRunner(t).follow(readPage(t, "docs/check.md"))
}

func TestTracePage(t *testing.T) {
	testutil.Slow(t)
	newPageRunner(t).follow(readPage(t, "docs/trace.md"))
}

// The README's first block is the output of msgpath check for the edit in step 2 of docs/check.md.
func TestReadmeCheck(t *testing.T) {
	testutil.Slow(t)
	r := newPageRunner(t)
	edit, _, _ := strings.Cut(section(t, "docs/check.md", "### 2. Add a copy"), "```sh slow exit=1\nmsgpath check")
	r.follow(section(t, "docs/check.md", "### 1. Set up") + edit)
	shownOutput := codeBlock.FindString(readPage(t, "README.md"))
	r.follow(section(t, "README.md", "## Check your own code") + "\n" + shownOutput + "\n")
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

// A pageRunner follows a page's instructions in an empty directory, from which ../msgpath is this checkout.
type pageRunner struct {
	*testing.T
	root, dir string
	proxy     string // the user's GOPROXY
}

func newPageRunner(t *testing.T) *pageRunner {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	r := &pageRunner{T: t, root: root, proxy: os.Getenv("GOPROXY")}
	for _, variable := range testutil.CheckEnvironment(t, t.TempDir()) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	r.newDir()
	return r
}

func (r *pageRunner) newDir() {
	r.dir = filepath.Join(r.TempDir(), "work")
	if err := errors.Join(os.Mkdir(r.dir, 0o755), os.Symlink(r.root, filepath.Join(r.dir, "../msgpath"))); err != nil {
		r.Fatal(err)
	}
}

// save writes the code block text to the file that its first line names, and reports whether it names one. A go.mod
// starts a new directory.
func (r *pageRunner) save(text string) bool {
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

// follow goes through the code blocks of text. It saves those that name a file, and runs sh blocks. Any other block is
// expected output: the last sh block must have printed each of its lines. Only blocks marked "download" may use the
// module proxy. Blocks marked "download" or "slow" run only if MSGPATH_SLOW_TESTS is set. Commands must succeed, unless
// their block has a mark such as exit=1.
func (r *pageRunner) follow(text string) {
	printed := ""
	skipped, ran := false, false
	for _, block := range codeBlock.FindAllStringSubmatch(shownCommand.ReplaceAllString(text, ""), -1) {
		switch language, mark, text := block[1], block[2], block[4]; {
		case r.save(text):
		case language == "sh":
			r.Setenv("GOPROXY", "off")
			if mark == "download" {
				r.Setenv("GOPROXY", r.proxy)
			}
			skipped = (mark == "download" || mark == "slow") && !testutil.SlowEnabled()
			if !skipped {
				printed = r.runScript(cmp.Or(block[3], "0"), text)
				ran = true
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

// runScript runs the shell script text, requires the exit code exit, and returns the output.
func (r *pageRunner) runScript(exit, text string) string {
	script := exec.CommandContext(r.Context(), "sh", "-e", "-c", text)
	script.Dir = r.dir
	out, err := script.CombinedOutput()
	if strconv.Itoa(script.ProcessState.ExitCode()) != exit {
		r.Fatalf("got %v, want exit code %s:\n%s\n%s", err, exit, text, out)
	}
	return string(out)
}
