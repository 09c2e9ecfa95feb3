package check

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/msgpath/msgpath/internal/command"
)

// everything is the default package pattern.
const everything = "./..."

// A benchmark is a top-level benchmark function, with its sub-benchmarks.
type benchmark struct{ pkg, function string }

func (b benchmark) String() string { return b.function + " in " + b.pkg }

// A goPackage is what go list says of a package, and what its test files contain.
type goPackage struct {
	ImportPath, Dir           string
	GoFiles, CgoFiles         []string
	TestGoFiles, XTestGoFiles []string
	Module                    struct{ Path string }
	Error                     *struct{ Err string }

	files   map[string]string // by the benchmark function that they declare
	adopted []string          // texts of the test files that a base has taken from the working tree
}

// list finds the packages that patterns name, and the benchmarks that bench selects in them. It
// returns the errors of packages without tests apart: a base may well lack a package.
func (t *tree) list(ctx context.Context, patterns []string, bench pattern) (missing, err error) {
	if err := t.expand(ctx, patterns); err != nil {
		return nil, err
	}
	list := []string{"go", "list", "-e", "-find", "-json=ImportPath,Dir,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Module,Error", "--"}
	out, err := command.Output(ctx, t.dir, t.env, append(list, t.patterns...)...)
	if err != nil {
		return nil, err
	}
	for listing := json.NewDecoder(bytes.NewReader(out)); listing.More(); {
		p := &goPackage{files: make(map[string]string)}
		if err := listing.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		t.packages[p.ImportPath] = p
		files := testFiles(p)
		if p.Error != nil && len(files) == 0 {
			missing = errors.Join(missing, errors.New(p.Error.Err))
		}
		for _, file := range files {
			source, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				return nil, err
			}
			for _, function := range benchmarksIn(source) {
				p.files[function] = file
				// The package and its external tests may use one name, and go test then runs both.
				if b := (benchmark{p.ImportPath, function}); bench.within(function) != "" && !t.has(b) {
					t.benchmarks = append(t.benchmarks, b)
				}
			}
		}
	}
	return missing, nil
}

// expand sets the patterns of a tree. To the go command, ./... ends at the next go.mod, even if that
// module is in the workspace. So each module below a wildcard gets a pattern of its own.
func (t *tree) expand(ctx context.Context, patterns []string) error {
	modules, err := command.Text(ctx, t.dir, t.env, "go", "list", "-m", "-f={{.Dir}}")
	if err != nil {
		return err
	}
	t.modules = strings.Split(modules, "\n")
	for _, pattern := range patterns {
		dir, isWildcard := strings.CutSuffix(filepath.ToSlash(pattern), "/...")
		if !isWildcard || !build.IsLocalImport(dir) || strings.Contains(dir, "...") {
			t.patterns = append(t.patterns, pattern)
			continue
		}
		root := filepath.Join(t.dir, dir)
		t.wildcardRoots = append(t.wildcardRoots, root)
		isInModule := false
		var below []string
		for _, module := range t.modules {
			if _, inside := relative(module, root); inside {
				isInModule = true
			} else if _, inside := relative(root, module); inside {
				below = append(below, filepath.Join(module, "..."))
			}
		}
		if isInModule || len(below) == 0 {
			t.patterns = append(t.patterns, pattern)
		}
		t.patterns = append(t.patterns, below...)
	}
	return nil
}

// benchmarksIn returns the benchmark functions of a test file. It only splits the file into tokens,
// so that syntax of a later Go hides no benchmark.
func benchmarksIn(source []byte) (functions []string) {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for previous := token.ILLEGAL; previous != token.EOF; {
		_, kind, text := tokens.Scan()
		if previous == token.FUNC && hasTestPrefix(text, "Benchmark") {
			functions = append(functions, text)
		}
		previous = kind
	}
	return functions
}

// hasTestPrefix reports whether go test takes a function for a Test or a Benchmark by its name.
func hasTestPrefix(name, prefix string) bool {
	rest, found := strings.CutPrefix(name, prefix)
	next, _ := utf8.DecodeRuneInString(rest)
	return found && !unicode.IsLower(next)
}
