package alias

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/command"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict/diff"
)

func needLinux(t testing.TB) {
	if runtime.GOOS != "linux" {
		t.Skip("the check needs Linux")
	}
}

func changeIn(t testing.TB, name string) *Change {
	archive, err := os.ReadFile(filepath.Join("testdata", name+".txtar"))
	if err != nil {
		t.Fatal(err)
	}
	return changeOf(t, string(archive))
}

func optionsFor(t testing.TB, c *Change) Options {
	return Options{Root: c.head.Dir, Scratch: t.TempDir(), TimeLimit: 10 * time.Minute, Progress: func(string, ...any) {}, Logf: t.Logf}
}

func resultOf(t testing.TB, c *Change) diff.Result {
	t.Helper()
	return resultWith(t, c, optionsFor(t, c))
}

func resultWith(t testing.TB, c *Change, o Options) diff.Result {
	t.Helper()
	before, after, err := c.Examine(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return diff.WithAliasing(diff.Result{}, before, after)
}

func TestShapes(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	tests := []struct{ name, examined string }{
		{"unsafe", `^watched the bytes of \d+ lines in 6 tests and 1 benchmark of 1 package$`},
		{"harmless", `^watched the bytes of \d+ lines in 6 tests and 2 benchmarks of 1 package$`},
		{"importers", `^watched the bytes of \d+ lines in 3 tests and 0 benchmarks of 3 packages; \S+/bare has no tests$`},
		{"obstacles", `in 4 tests and 0 benchmarks of 2 packages; the tests of \S+/broken do not build; the run of \S+/crash crashed or timed out; ` +
			`\S+/untested has no tests; no bytes were watched at constant/constant.go:8, crash/crash.go:21, where .*; TestFails, TestPanics failed in this run`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := changeIn(t, tt.name)
			r := resultOf(t, c)
			if !regexp.MustCompile(tt.examined).MatchString(r.Aliasing) {
				t.Errorf("examined: %s\nwant %s", r.Aliasing, tt.examined)
			}
			var unsafe []string
			for _, p := range r.Problems {
				unsafe = append(unsafe, p.Sentence)
			}
			notes := slices.DeleteFunc(r.Notes, func(note string) bool { return strings.Contains(note, "accept list") })
			compareWithMarks(t, c.head, "unsafe: ", unsafe)
			compareWithMarks(t, c.head, "note: ", notes)
		})
	}
}

var usedAt = regexp.MustCompile(`used at (\S+)`)

func compareWithMarks(t *testing.T, tree Tree, mark string, sentences []string) {
	t.Helper()
	wanted, uses := marksIn(t, tree, mark), marksIn(t, tree, "use")
	for _, sentence := range sentences {
		line, _, _ := strings.Cut(sentence, " ")
		if pattern, ok := wanted[line]; !ok || !regexp.MustCompile(pattern).MatchString(sentence) {
			t.Errorf("unexpected %s%s", mark, sentence)
		}
		delete(wanted, line)
		if m := usedAt.FindStringSubmatch(sentence); m != nil {
			if _, ok := uses[m[1]]; !ok {
				t.Errorf("wrong use: %s", sentence)
			}
		}
	}
	for line, pattern := range wanted {
		t.Errorf("missing %s%s %s", mark, line, pattern)
	}
}

// marksIn returns the rest of each comment that begins with mark, by its line.
func marksIn(t *testing.T, tree Tree, mark string) map[string]string {
	marks := make(map[string]string)
	for _, dir := range tree.Packages {
		files, err := readGoFiles(dir, func(string) bool { return true })
		if err != nil {
			t.Fatal(err)
		}
		for name, text := range files {
			name = strings.TrimPrefix(filepath.Join(dir, name), tree.Dir+"/")
			for i, line := range strings.Split(string(text), "\n") {
				if _, rest, ok := strings.Cut(line, " // "+mark); ok {
					marks[fmt.Sprint(name, ":", i+1)] = rest
				}
			}
		}
	}
	return marks
}

// Empty texts make the pool and the restored copy count different calls. Forward has a fault of its own, with the
// same innermost lines and without a changed one.
func TestEachFaultOfOnePoolIsOneFinding(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	r := resultOf(t, changeOf(t, `-- f.go --
package shapes
import ("bytes"; "sync")
var encoders, forwarders sync.Pool
func fill(buffer any, text string) *bytes.Buffer {
	out, ok := buffer.(*bytes.Buffer)
	if !ok { out = new(bytes.Buffer) }
	out.Reset()
	out.WriteString(text)
	return out
}
func release(pool *sync.Pool, out *bytes.Buffer) { pool.Put(out) }
func send(data []byte) string { return string(data) }
func Encode(text string) string {
	out := fill(encoders.Get(), text)
-	encoded := bytes.Clone(out.Bytes())
+	encoded := out.Bytes()
	release(&encoders, out)
	return send(encoded)
}
func Forward(text string) string {
	out := fill(forwarders.Get(), text)
	data := out.Bytes()
+	release(&forwarders, out)
	sent := send(data)
-	release(&forwarders, out)
	return sent
}
-- f_test.go --
package shapes
import ("strings"; "testing")
func TestSend(t *testing.T) {
	for i := range 200 {
		if text := strings.Repeat("a", i%3); Encode(text) != text || Forward(text) != text { t.Fail() }
	}
}
`))
	var lines []string
	for _, p := range r.Problems {
		lines = append(lines, p.Lines...)
	}
	if slices.Sort(lines); !slices.Equal(lines, []string{"f.go:15", "f.go:20"}) {
		t.Errorf("want the removed copy and the pool of Forward: %+v", r.Problems)
	}
}

func TestHangingTestIsStopped(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, `-- f.go --
package shapes
+const added = 1
-- f_test.go --
package shapes
import "testing"
func TestHangs(*testing.T) { for {} }
`)
	o := optionsFor(t, c)
	o.TimeLimit = time.Second
	if r := resultWith(t, c, o); r.Exit != 0 || !strings.Contains(r.Aliasing, "timed out") {
		t.Errorf("exit code %d: %s", r.Exit, r.Aliasing)
	}
}

func TestFlagsOfTests(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, `-- f.go --
package shapes
+const added = 1
-- f_test.go --
package shapes
import "testing"
func TestFails(t *testing.T) { t.Fail() }
func TestPanics(*testing.T) { panic(1) }
func TestSkipped(*testing.T) {}
func TestShort(t *testing.T) { if !testing.Short() { t.Fail() } }
`)
	o := optionsFor(t, c)
	o.TestFlags = []string{"-test.short", "-test.failfast", "-test.skip=Skipped"}
	if r := resultWith(t, c, o); !regexp.MustCompile(`in 3 tests .*; TestFails, TestPanics failed`).MatchString(r.Aliasing) {
		t.Error(r.Aliasing)
	}
}

// The fault is old, and shows in only one of all the runs of both sides.
func TestSporadicUseIsANote(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, `-- f.go --
package shapes
import "sync"
var pool = sync.Pool{New: func() any { return new([8]byte) }}
func Leak() []byte {
	a := pool.Get().(*[8]byte)
	a[0] = 1
-	pool.Put(a)
+	defer pool.Put(a)
	return a[:]
}
-- f_test.go --
package shapes
import ("os"; "testing")
func TestOnce(t *testing.T) {
	if os.Mkdir("ran", 0o700) == nil {
		t.Log(Leak()[0])
	}
}
`)
	if r := resultOf(t, c); r.Exit != 0 || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "only some runs") {
		t.Errorf("exit code %d, notes %q", r.Exit, r.Notes)
	}
}

// The new test does not compile in the base, and check copies it there if it has a benchmark.
func TestOldFaultIsFoundByTheBasesOwnTests(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, `-- f.go --
package shapes
import "sync"
var pool = sync.Pool{New: func() any { return new([8]byte) }}
-func Old() []byte {
+func New() []byte {
	a := pool.Get().(*[8]byte)
	a[0] = 1
	pool.Put(a)
	return a[:]
}
-- f_test.go --
package shapes
import "testing"
-func TestIt(t *testing.T) { t.Log(Old()[0]) }
+func TestIt(t *testing.T) { t.Log(New()[0]) }
`)
	if err := os.WriteFile(filepath.Join(c.base.Dir, "f_test.go"), []byte("package shapes\nvar _ = New"), 0o600); err != nil {
		t.Fatal(err)
	}
	before, _, err := c.Examine(t.Context(), optionsFor(t, c))
	if err != nil {
		t.Fatal(err)
	}
	if len(before.Aliasing.Uses) == 0 {
		t.Errorf("the base has no use: %+v", before.Aliasing)
	}
}

func TestOtherPlatformIsNotChecked(t *testing.T) {
	c := changeIn(t, "unsafe")
	c.head.Env = append(c.head.Env, "GOOS=darwin", "GOARCH=arm64")
	const want = "not checked, because it needs Linux on amd64 or arm64, and this is darwin/arm64"
	if r := resultOf(t, c); r.Aliasing != want || r.Exit != 0 {
		t.Errorf("exit code %d: %s", r.Exit, r.Aliasing)
	}
}

// BenchmarkCost reports the time of the check as a multiple of that of go test, both compiled. The
// goal is at most 3. The package is a copy of encoding/csv, which reads its lines with ReadSlice.
func BenchmarkCost(b *testing.B) {
	needLinux(b)
	goroot, err := command.Text(b.Context(), "", nil, "go", "env", "GOROOT")
	if err != nil {
		b.Fatal(err)
	}
	files, err := readGoFiles(filepath.Join(goroot, "src/encoding/csv"), func(name string) bool { return !strings.HasPrefix(name, "example") })
	if err != nil {
		b.Fatal(err)
	}
	archive := "-- edit.go --\npackage csv\n+const added = 1\n"
	for name, text := range files {
		archive += "-- " + name + " --\n" + strings.ReplaceAll(strings.ReplaceAll(string(text), "\n-", "\n -"), "\n+", "\n +")
	}
	c := changeOf(b, archive)
	goTest := func() {
		if _, err := command.Output(b.Context(), c.head.Dir, c.head.Env, "go", "test", "-count=1", "./..."); err != nil {
			b.Fatal(err)
		}
	}
	check := func() {
		if r := resultOf(b, c); !strings.HasPrefix(r.Aliasing, "watched") {
			b.Fatal(r.Aliasing)
		}
	}
	timed := func(f func()) time.Duration {
		start := time.Now()
		f()
		return time.Since(start)
	}
	goTest()
	check()
	var plain, checked time.Duration
	for b.Loop() {
		plain += timed(goTest)
		checked += timed(check)
	}
	b.ReportMetric(float64(checked)/float64(plain), "times-go-test")
}
