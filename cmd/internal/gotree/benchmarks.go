package gotree

import (
	"go/scanner"
	"go/token"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Benchmark is a top-level benchmark function, with its sub-benchmarks.
type Benchmark struct{ Package, Function string }

func (b Benchmark) String() string { return b.Function + " in " + b.Package }

// Benchmarks returns the benchmarks of the packages in t.Checked, whether or not [Options.Bench] selects them.
func (t *Tree) Benchmarks() (all []Benchmark, err error) {
	for _, p := range t.Checked {
		var functions []string
		for _, file := range p.TestFiles() {
			source, err := t.ReadFile(file)
			if err != nil {
				return nil, err
			}
			functions = append(functions, BenchmarksIn(source)...)
		}
		for i, function := range functions {
			// The package and its external test package may each have a benchmark of this name. List it once, since
			// go test runs both under that name.
			if slices.Index(functions, function) == i {
				all = append(all, Benchmark{p.ImportPath, function})
			}
		}
	}
	return all, nil
}

// BenchmarksIn returns the names of the benchmark functions in a test file. It scans the file without parsing it,
// so that syntax of a later Go release cannot hide a benchmark.
func BenchmarksIn(source []byte) (functions []string) {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for previous := token.ILLEGAL; previous != token.EOF; {
		_, kind, text := tokens.Scan()
		if previous == token.FUNC && HasTestPrefix(text, "Benchmark") {
			functions = append(functions, text)
		}
		previous = kind
	}
	return functions
}

// HasTestPrefix reports whether name begins with prefix, such as "Test" or "Benchmark", by the rule of go test: no
// lower-case letter may follow the prefix.
func HasTestPrefix(name, prefix string) bool {
	rest, found := strings.CutPrefix(name, prefix)
	next, _ := utf8.DecodeRuneInString(rest)
	return found && !unicode.IsLower(next)
}
