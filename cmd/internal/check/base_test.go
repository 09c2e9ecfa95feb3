package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckoutHasTheLengthOfTheWorkingTree(t *testing.T) {
	for top, want := range map[string]int{"/projects/orders/relay": 22, "/src": 11, strings.Repeat("/long", 100): 260} {
		if got := nameAsLongAs(top, "/tmp", "123456789"); len(got) != want || !strings.HasSuffix(got, "123456") {
			t.Errorf("%s: got %s, want a name of %d bytes that ends with 123456", top, got, want)
		}
	}
}

func TestBaseDirIsTheSameUnlessItIsTaken(t *testing.T) {
	temporary := t.TempDir()
	makeDir := func() string {
		dir, err := makeBaseDir("/projects/relay", temporary)
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	first := makeDir()
	if concurrent := makeDir(); concurrent == first {
		t.Errorf("two checks share %s", first)
	}
	if err := os.Remove(first); err != nil {
		t.Fatal(err)
	}
	if later := makeDir(); later != first {
		t.Errorf("a later check has %s, so it cannot use the build cache of %s", later, first)
	}
}

// A committed link to a module elsewhere leads out of the copy too. That module's go.mod is the user's.
func TestRelocationWritesThroughNoLink(t *testing.T) {
	dir, err := realPath(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	const mod = "module example.org/lib\n\nreplace example.org/x => ./x\n"
	r := relocation{from: filepath.Join(dir, "repo"), to: filepath.Join(dir, "copy")}
	for _, err := range []error{
		os.Mkdir(r.from, 0o700), os.Mkdir(r.to, 0o700), os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o600),
		os.Symlink(dir, filepath.Join(r.from, "lib")), os.Symlink(dir, filepath.Join(r.to, "lib")),
		os.WriteFile(filepath.Join(r.to, "go.work"), []byte("use ./lib\n"), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.goWork(filepath.Join(r.to, "go.work"), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "go.mod")); string(got) != mod || len(r.shared) != 1 {
		t.Errorf("go.mod is now %q, %v; shared modules: %q", got, err, r.shared)
	}
}
