package lint

import (
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/msgpath/msgpath/internal/testutil"
)

// CI runs on Linux, so this test type-checks the source for other systems. go vet would compile every dependency.
func TestTypesOnOtherSystems(t *testing.T) {
	testutil.Slow(t)
	checkout, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	parse := testutil.QuickParser(files, checkout)
	builds := []struct{ goos, goarch, module, tags string }{
		{"darwin", "arm64", ".", ""},
		{"darwin", "arm64", ".", "msgpathcounters"},
		{"darwin", "arm64", "bench/river", ""},
		{"darwin", "arm64", "delivery/postgres/drivers", ""},
		{"darwin", "arm64", "examples/nats", ""},
		{"windows", "amd64", ".", ""},
		{"windows", "amd64", ".", "msgpathcounters"},
	}
	for _, b := range builds {
		env := append(os.Environ(), "GOOS="+b.goos, "GOARCH="+b.goarch, "CGO_ENABLED=0")
		if b.module != "." {
			env = append(env, "GOWORK=off")
		}
		loaded, err := packages.Load(&packages.Config{
			Context:    t.Context(),
			Mode:       packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps,
			Dir:        filepath.Join(checkout, b.module),
			Env:        env,
			BuildFlags: []string{"-tags=" + b.tags},
			Tests:      b.goos != "windows", // the tests need Unix
			Fset:       files,
			ParseFile:  parse,
		}, "work")
		if err != nil || len(loaded) == 0 {
			t.Fatalf("%+v: loaded %d packages: %v", b, len(loaded), err)
		}
		for _, p := range loaded {
			if strings.HasSuffix(p.ID, ".test") { // the generated test main, which has lost its function bodies
				continue
			}
			for _, err := range p.Errors {
				t.Errorf("%s/%s, tags %q: %v", b.goos, b.goarch, b.tags, err)
			}
		}
	}
}

// Git for Windows sets core.autocrlf, and bash cannot run a script with CRLF.
func TestCheckoutKeepsLineEndings(t *testing.T) {
	testutil.NeedGit(t)
	attributes, err := os.ReadFile(filepath.Join(root, ".gitattributes"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".gitattributes"), attributes, 0o644); err != nil {
		t.Fatal(err)
	}
	checkout := exec.CommandContext(t.Context(), "sh", "-ec", `git init -q; echo line >script; git add script; rm script
		git -c core.autocrlf=true checkout -q script; cat script`)
	checkout.Dir = dir
	if out, err := checkout.Output(); err != nil || string(out) != "line\n" {
		t.Errorf("the checked-out file has %q (%v), want it unchanged", out, err)
	}
}
