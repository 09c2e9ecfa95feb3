package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

var (
	// codeBlock is a fenced block: its language, what is to be done with it, and its text.
	codeBlock = regexp.MustCompile("(?ms)^```(\\w*) ?(\\w*)\n(.*?)^```$")
	// fileName ends the first line of a file, as a comment.
	fileName = regexp.MustCompile(`^[^\n]* // ([\w.]+)\n`)
)

func TestAdoptingPage(t *testing.T) { followPage(t, "docs/adopting.md") }

func TestTracePage(t *testing.T) {
	if os.Getenv("MSGPATH_SLOW_TESTS") == "" {
		t.Skip("make check runs this: its --per compiles the standard library")
	}
	followPage(t, "docs/trace.md")
}

// followPage does what a page says, in an empty folder: it writes the
// files, runs the commands, and looks for each line that the page shows of their output.
// Blocks marked "download" need a network. The test puts this checkout and the versions of
// its go.mod in their place. Blocks marked "slow" run if MSGPATH_SLOW_TESTS is set.
func followPage(t *testing.T, name string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "relay")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(root, filepath.Join(dir, "../msgpath")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOFLAGS", "-mod=mod")
	t.Setenv("GOPROXY", "off")

	printed, skipped := "", false
	for _, block := range codeBlock.FindAllStringSubmatch(string(page), -1) {
		language, mark, text := block[1], block[2], block[3]
		name := fileName.FindStringSubmatch(text)
		if language == "sh" {
			skipped = mark == "slow" && os.Getenv("MSGPATH_SLOW_TESTS") == ""
		}
		switch {
		case skipped && name == nil: // a slow command, or what it prints
		case mark == "download":
		case name != nil:
			if name[1] == "go.mod" {
				text = withVersions(t, root, dir, text)
			}
			if err := os.WriteFile(filepath.Join(dir, name[1]), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		case language == "sh":
			script := exec.CommandContext(t.Context(), "sh", "-e", "-c", text)
			script.Dir = dir
			out, err := script.CombinedOutput()
			if printed = string(out); err != nil {
				t.Fatalf("%v:\n%s\n%s", err, text, printed)
			}
		default:
			for line := range strings.Lines(text) {
				if !strings.Contains(printed, strings.TrimSpace(line)) {
					t.Errorf("the page shows %q, the commands print:\n%s", line, printed)
				}
			}
		}
	}
	if printed == "" {
		t.Error("the page has no command that prints")
	}
}

// withVersions returns a go.mod that requires all that this project requires, in the same
// versions, and writes their checksums beside it: nothing has to be downloaded then.
func withVersions(t *testing.T, root, dir, text string) string {
	t.Helper()
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o644); err != nil {
		t.Fatal(err)
	}
	ours, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	from, err := modfile.Parse("go.mod", ours, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range from.Require {
		switch line := "require " + r.Mod.Path + " "; {
		case strings.HasPrefix(r.Mod.Path, "github.com/msgpath/"): // the page replaces it with the checkout
		case !strings.Contains(text, line):
			text += line + r.Mod.Version + " // indirect\n"
		case !strings.Contains(text, line+r.Mod.Version+"\n"):
			t.Errorf("the page requires another version of %s than %s", r.Mod.Path, r.Mod.Version)
		}
	}
	return text
}
