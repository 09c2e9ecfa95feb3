package instrument

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/version"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/testutil"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == ToolCommand { // go runs this binary as its -toolexec
		os.Exit(Tool(os.Args[2:]))
	}
	m.Run()
}

// runGo runs the go command and returns its output. release is a toolchain such as go1.24.0, or "" for the default.
func runGo(t *testing.T, release string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir = t.TempDir() // outside of this module, which needs a later release
	command.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=", testutil.FastCompiler, Config{}.Environment())
	if release != "" {
		command.Env = append(command.Env, "GOTOOLCHAIN="+release)
	}
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args, err, out)
	}
	return string(out)
}

func toolexec(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("-toolexec='%s' %s", self, ToolCommand)
}

func needHooks(t *testing.T) {
	if !HasHooks(runtime.GOOS, runtime.GOARCH) {
		t.Skip("this platform has no aliasing check")
	}
}

// A hook is an edit of a standard library function for the aliasing check. It must not affect inlining or escape
// analysis, because that would change what the function's callers allocate.
func TestHooksDoNotChangeInliningOrEscapes(t *testing.T) {
	needHooks(t)
	testutil.Slow(t)
	t.Run("installed", func(t *testing.T) { compareDecisions(t, "") })
	for minor := 1; version.Compare(fmt.Sprint("go1.", minor), Newest) <= 0; minor++ {
		release := fmt.Sprint("go1.", minor)
		if version.Compare(release, Oldest) < 0 {
			continue
		}
		t.Run(release, func(t *testing.T) {
			if os.Getenv("MSGPATH_LONG_TESTS") == "" {
				t.Skip("downloads and compiles another release of Go; set MSGPATH_LONG_TESTS")
			}
			compareDecisions(t, release+".0")
		})
	}
}

// compareDecisions compares the output of -gcflags=-m for the hooked functions, with and without their hooks.
func compareDecisions(t *testing.T, release string) {
	runGo(t, release, "version") // gets any download, and its message, out of the way
	goroot := strings.TrimSpace(runGo(t, release, "env", "GOROOT"))
	var packages []string
	for _, h := range hooks {
		if pkg := path.Dir(h.file); !slices.Contains(packages, pkg) {
			packages = append(packages, pkg)
		}
	}
	plain := runGo(t, release, slices.Concat([]string{"build", "-gcflags=-m"}, packages)...)
	hooked := runGo(t, release, slices.Concat([]string{"build", toolexec(t), "-gcflags=-m"}, packages)...)
	if !strings.Contains(plain, "can inline (*Scanner).Bytes") || strings.Contains(hooked, "msgpath_unhooked.go") {
		t.Fatal("the compiler has reported nothing, or some hooks do not fit")
	}
	for _, h := range hooks {
		for name, line := range functionsOf(t, h, filepath.Join(goroot, "src", h.file)) {
			before, after := decisionsAt(plain, h.file, line), decisionsAt(hooked, h.file, line)
			if slices.Contains(before, "can inline "+name) {
				t.Errorf("%s: %s has a hook, and can be inlined without it", h.file, name)
			}
			if !slices.Equal(before, after) {
				t.Errorf("%s: %s:\nwithout hooks: %q\nwith them:     %q", h.file, name, before, after)
			}
		}
	}
}

// functionsOf returns the first line of each function that a hook edits, by name.
func functionsOf(t *testing.T, h hook, name string) map[string]int {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := edit.Parse(name, text)
	if err != nil {
		t.Fatal(err)
	}
	edited := string(h.edit(text))
	lines := make(map[string]int)
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		if ok && !strings.Contains(edited, string(text[file.Offset(f.Pos()):file.Offset(f.End())])) {
			lines[edit.FuncName(f)] = file.Line(f.Pos())
		}
	}
	if edited == "" || len(lines) == 0 || strings.Count(edited, "\n") != strings.Count(string(text), "\n") {
		t.Fatalf("a hook of %s does not fit, or moves a line", name)
	}
	return lines
}

// decisionsAt returns what the compiler has said about the function that begins at a line, and about its parameters.
func decisionsAt(report, file string, line int) (decisions []string) {
	pattern := regexp.MustCompile(fmt.Sprintf(`(?m)/%s:%d(?::\d+)?: (can inline [\w(*).]+|leaking param.*|moved to heap.*)$`, regexp.QuoteMeta(file), line))
	isLiteral := regexp.MustCompile(`\.(func|deferwrap)\d+$`) // a function literal that a hook defers
	for _, match := range pattern.FindAllStringSubmatch(report, -1) {
		if !isLiteral.MatchString(match[1]) {
			decisions = append(decisions, match[1])
		}
	}
	slices.Sort(decisions)
	return slices.Compact(decisions)
}

// A hook may not apply to a later release of Go. Programs can then still be traced, but not checked for aliasing.
func TestHookThatDoesNotFit(t *testing.T) {
	needHooks(t)
	testutil.Slow(t)
	scan := filepath.Join(strings.TrimSpace(runGo(t, "", "env", "GOROOT")), "src/bufio/scan.go")
	if strings.HasPrefix(scan, strings.TrimSpace(runGo(t, "", "env", "GOMODCACHE"))) {
		t.Skip("the go command cannot overlay a release that it has downloaded")
	}
	original, err := os.ReadFile(scan)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ name, old, new, want string }{
		{"unchanged", "", "", "<nil>"},
		{"no match", "func (s *Scanner) Scan(", "func (s  *Scanner) Scan(", "package bufio of this release of Go is not supported"},
		{"does not compile", "token", "symbol", "package bufio of this release of Go is not supported"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			overlay, _ := json.Marshal(map[string]map[string]string{"Replace": {scan: filepath.Join(dir, "scan.txt")}}) // cannot fail
			for name, text := range map[string]string{
				"scan.txt":     strings.ReplaceAll(string(original), tt.old, tt.new),
				"overlay.json": string(overlay),
				"main.go":      "package main\nimport (\"bufio\"; \"os\")\nfunc main() { bufio.NewScanner(os.Stdin).Scan() }\n",
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			program := filepath.Join(dir, "program")
			runGo(t, "", "build", toolexec(t), "-overlay="+filepath.Join(dir, "overlay.json"), "-o", program, filepath.Join(dir, "main.go"))
			if got := fmt.Sprint(CheckHooks(program)); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}
