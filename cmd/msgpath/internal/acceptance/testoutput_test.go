package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestFailureShowsItsOutput(t *testing.T) {
	c := newCheckout(t)
	const passes = "func TestPasses(t *testing.T) { t.Log(`irrelevant`) }\n"
	for name, tests := range map[string]string{
		"a subtest": `func TestBad(t *testing.T) { t.Run("good", TestPasses); t.Run("bad", func(t *testing.T) { t.Error("the cause") }) }`,
		"a panic":   `func TestBad(t *testing.T) { panic("the cause") }`,
		"a crash":   `func TestStuck(t *testing.T) { go panic("the cause"); select {} }`,
		"a leak":    `func TestMain(m *testing.M) { m.Run(); println("the cause"); os.Exit(1) }`,
	} {
		t.Run(name, func(t *testing.T) {
			c.write(t, "p/p_test.go", testFile(passes+tests))
			var printed strings.Builder
			expect(t, c.runTests(t.Context(), &printed, nil, []string{"./p"}), verdict.CriterionFail, "make race")
			if got := printed.String(); !strings.Contains(got, "the cause") || strings.Contains(got, "irrelevant") {
				t.Errorf("want the output of the failure, and of no test that passed:\n%s", got)
			}
		})
	}
}

func TestLongOutputIsKeptInAFile(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	head, tail := strings.Repeat("head\n", shownLinesPerEnd), strings.Repeat("tail\n", shownLinesPerEnd)
	whole := head + strings.Repeat("middle\n", 500) + tail
	got := abridge(whole)
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if len(files) != 1 {
		t.Fatalf("files %q, want one (%v)", files, err)
	}
	if want := head + "[500 more lines are in " + files[0] + "]\n" + tail; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	if saved, err := os.ReadFile(files[0]); string(saved) != whole {
		t.Errorf("the file has %d of %d bytes (%v)", len(saved), len(whole), err)
	}

	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	if abridge(whole) != whole {
		t.Error("lines were left out although no file has them")
	}
}
