package diff

import (
	"fmt"

	"github.com/msgpath/msgpath/internal/text/plural"
	"github.com/msgpath/msgpath/verdict"
)

// whatRan returns the first clause of the output line "Aliasing", which says how many tests and benchmarks ran.
func whatRan(a verdict.Aliasing) string {
	switch {
	case a.Unchecked != "":
		return "not checked, because " + a.Unchecked
	case a.Tests+a.Benchmarks+a.AllTests == 0:
		return "no test ran"
	}
	tests := plural.Of(a.Tests, "test", "tests")
	if a.AllTests > a.Tests {
		tests = fmt.Sprintf("%d of %s", a.Tests, plural.Of(a.AllTests, "test", "tests"))
	}
	return fmt.Sprintf("ran %s and %s of %s", tests, plural.Of(a.Benchmarks, "benchmark", "benchmarks"), plural.Of(a.Packages, "package", "packages"))
}
