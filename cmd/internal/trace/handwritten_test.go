package trace

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/evidence"
	"github.com/msgpath/msgpath/verdict/gate"
)

// TestHandWritten moves a codec or a hash into and out of hand-written methods. The words in the fields before and
// after select the calls that testdata/shapes/handwritten makes.
func TestHandWritten(t *testing.T) {
	testutil.Slow(t)
	program := buildBenchmark(t, "shapes", "./handwritten")
	traceOf := func(t *testing.T, work string) verdict.Record { return traceBenchmarks(t, program, "WORK="+work) }

	for _, test := range []struct{ before, after, want string }{
		{"parse", "parse inside", "WORSE"},
		{"parse", "parse encodes-inside", "WORSE"},
		{"parse", "both", "WORSE"},
		{"parse extracted", "parse inside extracted", "WORSE"},
		{"parse outside", "parse inside outside", "WORSE"},
		{"listed", "listed inside", "WORSE"},
		{"hash", "hash checksum", "WORSE"},
		{"parse inside", "parse", "BETTER"},
		{"listed inside", "parse outside", "SAME"},
		{"parse inside", "parse inside", "SAME"},
		{"parse outside", "parse inside", "SAME"},
		{"parse inside", "parse outside", "SAME"},
		{"parse outside", "both", "SAME"},
		{"outside", "extracted", "SAME"},
		{"extracted", "outside", "SAME"},
		{"parse", "outside", "SAME"},
		{"outside", "parse", "SAME"},
	} {
		t.Run(test.before+" to "+test.after, func(t *testing.T) {
			before, after := traceOf(t, test.before), traceOf(t, test.after)
			if result, text := compare(t, before, after, diff.Options{}); result.Verdict != test.want {
				t.Errorf("want %s: %s", test.want, text)
			}
			exit := verdict.ExitOK
			if test.want == "WORSE" {
				exit = verdict.ExitFailed
			}
			checkVerdicts(t, before, after, diff.Options{}, exit)
		})
	}

	t.Run("the verdict names the call and its assumption", func(t *testing.T) {
		result, text := compare(t, traceOf(t, "parse"), traceOf(t, "parse inside"), diff.Options{})
		if !strings.Contains(text, "decodes every message once more") || !strings.Contains(text, "// inside") {
			t.Error(text)
		}
		if !strings.Contains(strings.Join(result.Notes, " "), evidence.DisplacedNote) {
			t.Error(text)
		}
	})

	t.Run("a ratcheted budget keeps the saving", func(t *testing.T) {
		text, err := gate.Init(traceOf(t, "parse inside"))
		if err != nil {
			t.Fatal(err)
		}
		text, _, err = gate.Ratchet("budget.yaml", text, traceOf(t, "parse"))
		if err != nil {
			t.Fatal(err)
		}
		budget, err := gate.Parse("budget.yaml", text)
		if err != nil {
			t.Fatal(err)
		}
		for work, want := range map[string]int{"parse": verdict.ExitOK, "parse inside": verdict.ExitFailed} {
			if code := gate.Judge([]gate.Budget{budget}, traceOf(t, work), nil).ExitCode(); code != want {
				t.Errorf("%s: exit code %d, want %d, with\n%s", work, code, want, text)
			}
		}
	})
}
