package alias

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/base/lists"
	"github.com/msgpath/msgpath/internal/testutil"
)

func TestBuildListsItsTestsAndBenchmarks(t *testing.T) {
	c := changeOf(t, `-- f.go --
package shapes
type T struct{}
-func (*T) Next() int { return 1 }
+func (*T) Next() int { return 2 }
-func (T) Write(p []byte) (int, error) { return 0, nil }
+func (T) Write(p []byte) (int, error) { return len(p), nil }
-- f_test.go --
package shapes
import "testing"
func TestMain(m *testing.M) { m.Run() }
func TestOther(*testing.T) { _ = "Next" }
func TestValue(*testing.T) { _ = new(T).Next }
-func helper() {}
+func helper() { println() }
func TestHelper(*testing.T) { helper() }
-func TestEdited(*testing.T) {}
+func TestEdited(*testing.T) { println() }
+func FuzzNew(*testing.F) {}
func Testify(*testing.T) {}
func (T) TestMethod(*testing.T) {}
func ExampleT() {}
func ExampleT_Next() {
	new(T).Next()
	// Output:
}
func BenchmarkOne(*testing.B) {}
`)
	x, err := New(t.Context(), c, optionsFor(t, c))
	if err != nil {
		t.Fatal(err)
	}
	b, texts, err := x.rewrite(c.Head, "example.org/shapes", nil)
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(b.tests, b.benchmarks, lists.Among(b.tests, b.edited), lists.Among(b.tests, b.naming))
	const want = "[TestOther TestValue TestHelper TestEdited FuzzNew ExampleT_Next] [BenchmarkOne] [TestEdited FuzzNew] [TestValue TestHelper ExampleT_Next]"
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if text := string(texts[filepath.Join(c.Head.Dir, "f.go")]); b.lendsToUneditedMethods || !strings.Contains(text, "BorrowAlways(&p)") {
		t.Errorf("the loan to a changed method can be turned off:\n%s", text)
	}
}

// The check must find the bug in mailer.txtar despite an obstacle: a hanging test, 800 other tests, or a crash.
func TestBugIsFoundInDifficultSuites(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	var manyTests strings.Builder
	for i := range 800 {
		fmt.Fprintf(&manyTests, "func TestLetter%d(t *testing.T) { for range 20 { Frame(\"x\") } }\n", i)
	}
	tests := []struct{ name, flags, files, summary, logged string }{
		{
			name:  "a late and parallel test of the change, and no blame for the time limit",
			flags: "-timeout=2s",
			files: `import ("os"; "time")
func TestCluster(*testing.T) {
	if os.Mkdir("ran", 0o700) != nil { os.Mkdir("again", 0o700) }
	<-time.After(time.Hour)
}
func TestLeaving(*testing.T) {}
+func TestReceipt(t *testing.T) { t.Parallel(); Acknowledge() }
`,
			summary: `^ran 1 of 3 tests .*; the time limit of 2s cut off 2 tests of \S+, and GOFLAGS=-timeout=20m raises it$`,
			logged:  "at the time limit: TestCluster",
		},
		{
			name:    "crowded",
			files:   manyTests.String() + "func TestReceipt(t *testing.T) { Acknowledge() }\n",
			summary: `^ran 801 tests and 0 benchmarks of 1 package; [^;]*$`,
		},
		{
			name: "capacity",
			files: `func TestReceipt(*testing.T) { Scratch(512); Acknowledge() }
func TestLater(*testing.T) { Scratch(512) }
-- peek.go --
package mailer
import "bufio"
type probe struct{ seen []byte }
func (p *probe) Write(b []byte) (int, error) { p.seen = b[:cap(b)]; return len(b), nil }
func Scratch(size int) []byte {
	var p probe
	w := bufio.NewWriterSize(&p, size)
	w.WriteByte(0)
	w.Flush()
	return p.seen[:size]
}
`,
			summary: `^ran 2 tests .*; watching the arguments of unchanged methods, .* continued without watching them$`,
			logged:  `panic: runtime error: slice bounds out of range(?s:.*)peek.go:10`,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("GOFLAGS", tt.flags)
			c := changeOf(t, readArchive(t, "mailer")+"-- mailer_test.go --\npackage mailer\nimport \"testing\"\n"+tt.files)
			var log strings.Builder
			o := optionsFor(t, c)
			o.Logf = func(format string, args ...any) { fmt.Fprintf(&log, format, args...) }
			r := resultWith(t, c, o)
			if len(r.Problems) != 1 || !strings.Contains(r.Problems[0].Sentence, "sync.Pool") {
				t.Errorf("want the use after Put: %+v, notes %q", r.Problems, r.Notes)
			}
			if !regexp.MustCompile(tt.summary).MatchString(r.Aliasing) {
				t.Errorf("line: %s\nwant %s", r.Aliasing, tt.summary)
			}
			if !regexp.MustCompile(tt.logged).MatchString(log.String()) {
				t.Errorf("log: %s\nwant %s", &log, tt.logged)
			}
			if _, err := os.Stat(filepath.Join(c.Head.Dir, "again")); err == nil {
				t.Error("a test that did not show the fault was repeated")
			}
		})
	}
}

func TestOldBugReachedByNewTestIsNotReported(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	const code = `-- f.go --
package shapes
import "sync"
var pool = sync.Pool{New: func() any { return new([8]byte) }}
func leak() []byte {
	a := pool.Get().(*[8]byte)
	pool.Put(a)
	return a[:]
}
+func added() []byte { return leak() }
-- f_test.go --
package shapes
import "testing"
+func TestNew(t *testing.T) { t.Log(added()[0]) }
`
	for name, test := range map[string]string{"that stays": "", "that the change removes": "-"} {
		t.Run(name, func(t *testing.T) {
			r := resultOf(t, changeOf(t, code+test+"func TestOld(t *testing.T) { t.Log(leak()[0]) }\n"))
			if len(r.Problems) > 0 || len(r.Notes) > 0 {
				t.Errorf("problems %+v, notes %q", r.Problems, r.Notes)
			}
		})
	}
}

func TestInterruptionWhileTheBaseIsBuilt(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, readArchive(t, "mailer")+"-- mailer_test.go --\npackage mailer\nimport \"testing\"\nfunc TestReceipt(*testing.T) { Acknowledge() }\n")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	o := optionsFor(t, c)
	o.Progress = func(format string, _ ...any) {
		if slices.Contains(strings.Fields(format), "base's") {
			interrupt()
		}
	}
	if _, _, err := examine(ctx, c, o); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
