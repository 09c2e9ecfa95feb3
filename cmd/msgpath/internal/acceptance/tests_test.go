package acceptance

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

const goodTest = "func TestGood(t *testing.T) { t.Run(\"sub\", func(*testing.T) {}) }\n"

func testFile(declarations string) string {
	return "package p\nimport (\"os\"; \"testing\")\nvar _ = os.Exit\n" + declarations
}

func TestRunTests(t *testing.T) {
	c := newCheckout(t)
	c.write(t, "first/p_test.go", testFile(goodTest))
	c.write(t, "p/p.go", "package p")
	t.Setenv("TMPDIR", t.TempDir()) // for the output of the failures
	t.Setenv("RAPID_SEED", "")
	// Neither the user's flags nor those of make check change which tests run.
	t.Setenv("GOFLAGS", "-tags=msgpathcounters -run=TestGood -skip=TestBad")
	t.Setenv("MSGPATH_SLOW_TESTS", "1")
	c.write(t, "p/counting_test.go", "//go:build msgpathcounters\n\npackage p\nvar _ = notInProduction")
	const failed = verdict.CriterionFail
	for _, tt := range []struct{ name, tests, outcome, evidence string }{
		{
			"only short tests, with a fixed seed",
			`func TestShort(t *testing.T) { if !testing.Short() || os.Getenv("MSGPATH_SLOW_TESTS") != "" || os.Getenv("RAPID_SEED") != "1" { t.Fail() } }`,
			verdict.CriterionPass, "2 tests passed in the production build of ./first, ./p/...; make test has the rest, such as those of ./node",
		},
		{
			"a failure", goodTest + `func TestBad(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Fail() }) }`,
			failed, "./p: TestBad failed; to repeat it run go test -short -count=1 ./p -run TestBad; if that passes, run make race",
		},
		{
			"the seed of a fuzz test", goodTest + `func FuzzBad(f *testing.F) { f.Add(1); f.Fuzz(func(t *testing.T, _ int) { t.Fail() }) }`,
			failed, "./p: FuzzBad failed",
		},
		{
			"a crash", goodTest + `func TestStuck(t *testing.T) { go panic("test timed out"); select {} }`,
			failed, "./p: TestStuck did not finish, as after a deadlock or a crash: panic: test timed out; to repeat it run go test -short -count=1 ./p -timeout 1m -run 'TestStuck'",
		},
		{"a leak", goodTest + `func TestMain(m *testing.M) { m.Run(); os.Exit(1) }`, failed, "./p failed outside its tests"},
		{"only skips", `func TestSkipped(t *testing.T) { t.Skip() }`, failed, "./p: no test passed"},
		{"a compile error", goodTest + `var _ = missing`, failed, "./p: the tests do not build: p/p_test.go:5:9: undefined: missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c.write(t, "p/p_test.go", testFile(tt.tests))
			expect(t, c.runTestsAndKeepOutput(t.Context(), io.Discard, []string{"./first", "./p/..."}), tt.outcome, tt.evidence)
		})
	}
}

func TestPackagesWithoutTestsFail(t *testing.T) {
	c := newCheckout(t)
	c.write(t, "p/p_test.go", testFile(goodTest))
	c.write(t, "p/inner/inner.go", "package inner")
	c.write(t, "empty/README", "")
	t.Setenv("TMPDIR", t.TempDir()) // for the output of the failures
	for pattern, evidence := range map[string]string{
		"./p/...":     "./p/inner: no test passed",
		"./empty/...": "./empty: no test passed",
		"./missing":   "missing: directory not found",
	} {
		expect(t, c.runTestsAndKeepOutput(t.Context(), io.Discard, []string{"./p", pattern}), verdict.CriterionFail, evidence)
	}
}

func TestOnlyChangedPackagesAreTestedAgain(t *testing.T) {
	c := newCheckout(t)
	t.Setenv("GOFLAGS", "")
	marks := t.TempDir() // outside the module, so Go's test cache ignores it
	t.Setenv("MARKS", marks)
	for _, name := range []string{"edited", "unchanged"} {
		c.write(t, name+"/p_test.go", testFile(`func TestMark(t *testing.T) { os.CreateTemp(os.Getenv("MARKS"), "`+name+`") }`))
	}
	test := func() {
		expect(t, c.runTestsAndKeepOutput(t.Context(), io.Discard, []string{"./edited", "./unchanged"}), verdict.CriterionPass, "2 tests passed")
	}
	test()
	c.write(t, "edited/p.go", "package p\nfunc init() { println() }")
	test()
	for name, want := range map[string]int{"edited": 2, "unchanged": 1} {
		if runs, err := filepath.Glob(filepath.Join(marks, name+"*")); len(runs) != want {
			t.Errorf("%s ran %d times, want %d (%v)", name, len(runs), want, err)
		}
	}
}

func TestLongWaitShowsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(testLog)
		var progress strings.Builder
		stop := showPassedTests(&progress, log)
		time.Sleep(20 * time.Second)
		io.WriteString(log, `{"Action":"pass","Package":"p",`) // a pipe may split a line
		io.WriteString(log, `"Test":"TestGood"}`+"\n")
		time.Sleep(20 * time.Second)
		stop()
		const want = "msgpath: testing the message path: 0 passed after 15 s\nmsgpath: testing the message path: 1 passed after 30 s\n"
		if progress.String() != want {
			t.Errorf("progress:\n%swant:\n%s", &progress, want)
		}
	})
}

func TestMessagePathPackagesExist(t *testing.T) {
	for _, pattern := range messagePathPackages {
		if _, err := os.Stat(filepath.Join(root, strings.TrimSuffix(pattern, "/..."))); err != nil {
			t.Error(err)
		}
	}
}
