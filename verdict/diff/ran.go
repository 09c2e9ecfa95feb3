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
	case a.Tests+a.Benchmarks == 0:
		return "no test ran"
	}
	return fmt.Sprintf("ran %s and %s of %s", counted(a.Tests, "test", "tests"), counted(a.Benchmarks, "benchmark", "benchmarks"), counted(a.Packages, "package", "packages"))
}
