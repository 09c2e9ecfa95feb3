package gotree

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// A Pass counts a test and its passed subtests. It takes the longer of the test's time and its direct subtests' total.
func TestPasses(t *testing.T) {
	r := Result{Output: []byte(strings.ReplaceAll(`
>--- PASS: TestPlain (1.50s)
>--- PASS: TestParallel/a/deep (2.00s)
>--- PASS: TestParallel/a (2.00s)
>--- SKIP: TestParallel/b (0.00s)
own output>--- PASS: TestParallel/c (1.00s)
>--- PASS: TestParallel (0.00s)
>--- PASS: TestFails/a (0.00s)
>--- FAIL: TestFails (0.00s)
--- PASS: TestOfHelper (0.00s)
`, ">", frameMark))}
	r.readFrames()
	want := map[string]Pass{"TestPlain": {1, 1500 * time.Millisecond}, "TestParallel": {4, 3 * time.Second}}
	if got := r.Passes(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
