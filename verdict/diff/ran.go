package diff

import (
	"fmt"

	"github.com/msgpath/msgpath/verdict"
)

// whatRan is the first clause of the line "Aliasing".
func whatRan(a verdict.Aliasing) string {
	switch {
	case a.Unchecked != "":
		return "not checked, because " + a.Unchecked
	case a.Tests+a.Benchmarks+a.AllTests == 0:
		return "no test ran"
	}
	tests := counted(a.Tests, "test", "tests")
	if a.AllTests > a.Tests {
		tests = fmt.Sprintf("%d of %s", a.Tests, counted(a.AllTests, "test", "tests"))
	}
	return fmt.Sprintf("ran %s and %s of %s", tests, counted(a.Benchmarks, "benchmark", "benchmarks"), counted(a.Packages, "package", "packages"))
}
