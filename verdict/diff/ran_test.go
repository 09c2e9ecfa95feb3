package diff

import (
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestWhatRan(t *testing.T) {
	for want, a := range map[string]verdict.Aliasing{
		"ran 2 tests and 1 benchmark of 1 package":       {Packages: 1, Tests: 2, AllTests: 2, Benchmarks: 1},
		"ran 1 of 3 tests and 0 benchmarks of 1 package": {Packages: 1, Tests: 1, AllTests: 3},
		"ran 0 of 1 test and 0 benchmarks of 1 package":  {Packages: 1, AllTests: 1},
	} {
		if got := whatRan(a); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
