package alias

import (
	"context"
	"fmt"
	gobuild "go/build"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/cmd/internal/gotree"
	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/internal/process/command"
	"github.com/msgpath/msgpath/internal/testutil"
)

const markedArchive = `-- f.go --
package shapes
+func early() int { return 1 }
+var _ = early()
+func small() *int { return new(int) }
+func crashes() { panic(1) }
+func Generic[T any]() {}
+var literal = func() {}
+func never() {}
+var unused = func() {}
+func inChild() {}
+func tearDown() {}
+//go:nosplit
+func fixed() {}
-- f_test.go --
package shapes
import ("os"; "os/exec"; "testing")
+func TestMain(m *testing.M) { m.Run(); tearDown() }
+func TestAllocations(t *testing.T) {
+	if testing.AllocsPerRun(10, func() { *small() = 1 }) > 0 { t.Fail() }
+}
+func TestOthers(*testing.T) { Generic[int](); literal(); fixed() }
+func TestChildren(t *testing.T) {
+	if os.Args[len(os.Args)-1] == "child" { inChild(); return }
+	for _, env := range [][]string{nil, {}} {
+		child := exec.Command(os.Args[0], "-test.run=TestChildren", "child")
+		child.Env = env
+		if err := child.Run(); err != nil { t.Error(err) }
+	}
+}
+func TestCrash(*testing.T) { go crashes(); select {} }
var _, _, _ = os.Args, exec.Command, testing.Short
`

func TestMarksRecordEnteredFunctions(t *testing.T) {
	testutil.Slow(t)
	for name, skip := range map[string]string{"with the check": "", "without it": "tests are off"} {
		t.Run(name, func(t *testing.T) {
			c := changeOf(t, markedArchive)
			o := optionsFor(t, c)
			o.Skip = skip
			x, err := New(t.Context(), c, o)
			if err != nil {
				t.Fatal(err)
			}
			binary, err := x.Marked(t.Context(), "example.org/shapes")
			if err != nil {
				t.Fatal(err)
			}
			for tests, want := range map[string]string{
				"TestAllocations": "passed: true, entered: [early small tearDown], by tests: [early small]",
				"TestOthers":      "passed: true, entered: [early Generic literal tearDown fixed], by tests: [early Generic literal fixed]",
				"TestChildren":    "passed: true, entered: [early inChild tearDown], by tests: [early inChild tearDown]",
				"TestCrash":       "passed: false, entered: [early crashes], by tests: []",
			} {
				if got := runMarked(t, x, binary, tests); got != want {
					t.Errorf("%s: got %s, want %s", tests, got, want)
				}
			}
			if left, _ := filepath.Glob(filepath.Join(c.Head.Dir, "*.trace")); len(left) > 0 {
				t.Errorf("a process has left %s", left)
			}
		})
	}
}

func runMarked(t *testing.T, x *Examination, binary *gotree.Binary, tests string) string {
	t.Helper()
	marks, err := x.NewMarks()
	if err != nil {
		t.Fatal(err)
	}
	result, err := binary.Run(t.Context(), gotree.Run{Tests: tests, Env: []string{marks.Variable()}})
	if err != nil {
		t.Fatal(err)
	}
	names := func(calls Calls, err error) (names []string) {
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range calls.Among(x.changedFunctions) {
			names = append(names, f.Name)
		}
		return names
	}
	return fmt.Sprintf("passed: %t, entered: %s, by tests: %s", result.Passed, names(marks.Calls()), names(marks.CallsByTests()))
}

func TestMarkedAndRunShareOneBuild(t *testing.T) {
	testutil.Slow(t)
	needLinux(t)
	c := changeOf(t, markedArchive)
	o := optionsFor(t, c)
	builds := 0
	o.HeadGo = func(program string) gotree.GoCommand {
		builds++
		return idleGo(program)
	}
	x, err := New(t.Context(), c, o)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := x.Marked(t.Context(), "example.org/shapes"); err != nil {
		t.Fatal(err)
	}
	_, after, err := x.Run(t.Context())
	if err != nil || builds != 1 || !slices.Contains(after.Limitations, "these runs did not enter 2 of 10 changed functions") {
		t.Errorf("%d builds, %q, %v", builds, after.Limitations, err)
	}
}

// The test compares build IDs, which begin with the key in the build cache.
func TestStandardLibraryIsSharedWithTracedBuilds(t *testing.T) {
	if slices.Contains(gobuild.Default.ReleaseTags, "go1.28") {
		t.Skip("from Go 1.28 on, go list shows the build IDs of type information, which depend on the name of GOROOT")
	}
	needLinux(t)
	c := loadChange(t, "quick")
	buildIDs := func(program string, mode instrument.Mode, env, flags []string) string {
		toolexec, err := toolexecFlag()
		if err != nil {
			t.Fatal(err)
		}
		list := []string{program, "list", toolexec, "-export", "-f={{.BuildID}}"}
		env = append(env, instrument.Config{Mode: mode}.Environment())
		ids, err := command.Text(t.Context(), c.Head.Dir, env, slices.Concat(list, flags, []string{"runtime", "sync", "bufio", "testing"})...)
		if err != nil {
			t.Fatal(err)
		}
		return ids
	}
	o := optionsFor(t, c)
	watched := ""
	o.HeadGo = func(program string) gotree.GoCommand {
		return func(_ context.Context, _ string, env, args []string) error {
			overlay := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-overlay=") })
			watched = buildIDs(program, instrument.Idle, env, args[overlay:overlay+1])
			return context.Canceled
		}
	}
	_, _, _ = examine(t.Context(), c, o) // HeadGo stops this at the first build
	if traced := buildIDs("go", instrument.Traced, nil, nil); watched != traced {
		t.Errorf("watched:\n%s\ntraced:\n%s", watched, traced)
	}
}
