package check

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"slices"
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
	ImportPath, Dir                    string
	GoFiles, TestGoFiles, XTestGoFiles []string
	Error                              *struct{ Err string }

	files   map[string]string // by the benchmark function that they declare
	adopted []string          // texts of the test files that a base has taken from the working tree
}

// list finds the packages that patterns name, and the benchmarks that bench selects in them. It
// returns the errors of packages without tests apart: a base may well lack a package.
func (t *tree) list(ctx context.Context, patterns []string, bench pattern) (missing, err error) {
	if slices.Contains(patterns, everything) && enclosing(t.dir, "go.mod") == "" { // the root of a workspace
		modules, err := command.Text(ctx, t.dir, t.env, "go", "list", "-m", "-f={{.Dir}}")
		if err != nil {
			return nil, err
		}
		patterns = slices.DeleteFunc(slices.Clone(patterns), func(p string) bool { return p == everything })
		for dir := range strings.SplitSeq(modules, "\n") {
			if _, inside := relative(t.dir, dir); inside {
				patterns = append(patterns, filepath.Join(dir, "..."))
			}
		}
	}
	out, err := command.Output(ctx, t.dir, t.env, append([]string{"go", "list", "-e", "-find", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles,Error", "--"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	for listing := json.NewDecoder(bytes.NewReader(out)); listing.More(); {
		p := &goPackage{files: make(map[string]string)}
		if err := listing.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		t.packages[p.ImportPath] = p
		files := slices.Concat(p.TestGoFiles, p.XTestGoFiles)
		if p.Error != nil && len(files) == 0 {
			missing = errors.Join(missing, errors.New(p.Error.Err))
		}
		for _, file := range files {
			functions, err := p.scan(file)
			if err != nil {
				return nil, err
			}
			for _, function := range functions {
				// The package and its external tests may use one name, and go test then runs both.
				if b := (benchmark{p.ImportPath, function}); bench.within(function) != "" && !t.has(b) {
					t.benchmarks = append(t.benchmarks, b)
				}
			}
		}
	}
	return missing, nil
}

// scan reads a test file and returns its benchmark functions. It only splits the file into tokens,
// so that syntax of a later Go hides no benchmark.
func (p *goPackage) scan(file string) (functions []string, err error) {
	source, err := os.ReadFile(filepath.Join(p.Dir, file))
	if err != nil {
		return nil, err
	}
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
	for previous := token.ILLEGAL; previous != token.EOF; {
		_, kind, text := tokens.Scan()
		rest, isBenchmark := strings.CutPrefix(text, "Benchmark")
		if next, _ := utf8.DecodeRuneInString(rest); previous == token.FUNC && isBenchmark && !unicode.IsLower(next) {
			functions, p.files[text] = append(functions, text), file
		}
		previous = kind
	}
	return functions, nil
}
