package alias

import (
	"go/ast"
	"go/doc"
	"slices"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
	"github.com/msgpath/msgpath/internal/base/lists"
)

// A suite lists the cases that a test binary can run: its top-level tests and benchmarks. The names come from the
// binary's source, because -test.list would run TestMain once more.
type suite struct {
	tests      []string // including the fuzz tests, and the examples that have an output
	benchmarks []string // only those that the user has selected

	// edited lists the new or edited functions of the test files. naming lists the other functions of those
	// files that mention a changed function or an edited helper. See [change.Change.TestsOfChange].
	edited, naming []string

	hung []string // benchmarks that reached the time limit when they were measured
}

// addCases adds the cases of a test file. A name that the package and its external tests both use is added once.
func (s *suite) addCases(file *edit.File, selected gotree.Pattern) {
	for _, d := range file.Syntax.Decls {
		f, ok := d.(*ast.FuncDecl)
		switch {
		case !ok:
		case isTestFunction(f, "Test") || isTestFunction(f, "Fuzz"):
			s.tests = appendUnique(s.tests, f.Name.Name)
		case isTestFunction(f, "Benchmark") && selected.Enters(f.Name.Name):
			s.benchmarks = appendUnique(s.benchmarks, f.Name.Name)
		}
	}
	for _, example := range doc.Examples(file.Syntax) {
		if example.Output != "" || example.EmptyOutput {
			s.tests = appendUnique(s.tests, "Example"+example.Name)
		}
	}
}

// isTestFunction reports whether go test treats f as a function of the kind prefix: Test, Fuzz or Benchmark.
func isTestFunction(f *ast.FuncDecl, prefix string) bool {
	if f.Recv != nil || f.Body == nil || f.Type.Params.NumFields() != 1 || !gotree.HasTestPrefix(f.Name.Name, prefix) {
		return false
	}
	return f.Name.Name != "TestMain"
}

// jobsWithout returns jobs for the cases of s that other lacks.
func (s suite) jobsWithout(other suite) (jobs []job) {
	if tests := lists.Except(s.tests, other.tests); len(tests) > 0 {
		jobs = append(jobs, job{names: tests})
	}
	if benchmarks := lists.Except(s.benchmarks, other.benchmarks); len(benchmarks) > 0 {
		jobs = append(jobs, job{names: benchmarks, isBenchmarks: true})
	}
	return jobs
}

// appendUnique appends name unless names already has it.
func appendUnique(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
