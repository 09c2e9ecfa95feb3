package acceptance

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestFailureShowsItsFirstMessageAndKeepsItsOutput(t *testing.T) {
	c := newCheckout(t)
	t.Setenv("TMPDIR", t.TempDir())
	const passes = "func TestPasses(t *testing.T) { t.Log(`irrelevant`) }\n"
	for name, tests := range map[string]string{
		"a subtest": `func TestBad(t *testing.T) { t.Run("good", TestPasses); t.Run("bad", func(t *testing.T) { t.Error("the cause") }) }`,
		"a panic":   `func TestBad(t *testing.T) { panic("the cause") }`,
		"a crash":   `func TestStuck(t *testing.T) { go panic("the cause"); select {} }`,
		"a leak":    `func TestMain(m *testing.M) { m.Run(); println("the cause"); os.Exit(1) }`,
	} {
		t.Run(name, func(t *testing.T) {
			c.write(t, "p/p_test.go", testFile(passes+tests))
			got := c.runTestsAndKeepOutput(t.Context(), io.Discard, []string{"./p"})
			expect(t, got, verdict.CriterionFail, "the cause")
			_, file, _ := strings.Cut(got.evidence, "; the whole output is in ")
			saved, err := os.ReadFile(file)
			if !strings.Contains(string(saved), "the cause") || strings.Contains(string(saved), "irrelevant") {
				t.Errorf("want the output of the failure, and of no test that passed (%v):\n%s", err, saved)
			}
		})
	}
}

func TestFirstMessage(t *testing.T) {
	output := testOutput{[]testEvent{
		{Test: "TestBadToo", Output: "    p_test.go:1: another test\n"},
		{Test: "TestBad/sub", Output: "    p_test.go:2: got:\n"},
		{Test: "TestBad/sub", Output: "        one line\n"},
		{Test: "TestBad/sub", Output: "    p_test.go:3: the second message\n"},
		{Test: "TestSilent", Output: "--- FAIL: TestSilent (0.00s)\n"},
		{Test: "TestLong", Output: strings.Repeat("é", 10*maxMessageLength) + "\n"},
	}}
	for test, want := range map[string]string{
		"":           "p_test.go:1: another test",
		"TestBad":    "p_test.go:2: got: one line",
		"TestSilent": "",
		"TestLong":   strings.Repeat("é", maxMessageLength) + "…",
	} {
		if got := output.firstMessage(test); got != want {
			t.Errorf("%q: got %q, want %q", test, got, want)
		}
	}
}
