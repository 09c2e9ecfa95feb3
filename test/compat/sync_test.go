package compat

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/releases"
)

// A node of the last release and one of this tree exchange the 1,500 messages of their shared topic,
// whichever begins, also if either has more messages on another topic than a node remembers refusals.
func TestSyncWithLastRelease(t *testing.T) {
	programs := buildWithBoth(t, "syncpeer")
	for _, busy := range [][2]int{{0, 0}, {40_000, 0}, {0, 40_000}} {
		archives := [2]string{fmt.Sprint("shared:0:1000,old:0:", busy[0]), fmt.Sprint("shared:500:1500,new:0:", busy[1])}
		for begins, name := range []string{"old", "new"} {
			t.Run(fmt.Sprint(name, " begins, other topics ", busy), func(t *testing.T) {
				answers := 1 - begins
				address, stop := answering(t, programs[answers], archives[answers])
				var counts [2]string
				beginning := exec.CommandContext(t.Context(), programs[begins], archives[begins], address)
				beginning.Stderr = t.Output()
				out, err := beginning.Output()
				counts[begins], counts[answers] = strings.TrimSpace(string(out)), stop()
				if want := [2]string{fmt.Sprint(1500 + busy[0]), fmt.Sprint(1500 + busy[1])}; err != nil || counts != want {
					t.Errorf("the old and the new node have %q messages, want %q; error %v", counts, want, err)
				}
			})
		}
	}
}

// buildWithBoth builds a program of testdata with the last release and with this tree.
func buildWithBoth(t *testing.T, name string) [2]string {
	t.Helper()
	source := "test/compat/testdata/" + name
	old := unpack(t, release(t, releases.All()[len(releases.All())-1]))
	if err := os.CopyFS(filepath.Join(old, name), os.DirFS(filepath.Join(root, source))); err != nil {
		t.Fatal(err)
	}
	return [2]string{buildProgram(t, old, "./"+name), buildProgram(t, root, "./"+source)}
}

// answering starts a syncpeer or a gossippeer. stop ends it, and returns the number of its messages.
func answering(t *testing.T, program, argument string) (address string, stop func() string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, argument)
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	address, _ = out.ReadString('\n') // without one the other program fails
	return strings.TrimSpace(address), func() string {
		_ = in.Close()
		count, _ := io.ReadAll(out)
		if err := cmd.Wait(); err != nil {
			t.Errorf("the node that answers: %v", err)
		}
		return strings.TrimSpace(string(count))
	}
}

func buildProgram(t *testing.T, dir, pkg string) (program string) {
	t.Helper()
	program = filepath.Join(t.TempDir(), "program")
	// With -trimpath the build cache serves every copy of a release. Without cgo it is that of make dist.
	cmd := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s", "-o", program, pkg)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=", "CGO_ENABLED=0", testutil.FastCompiler)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s in %s: %v\n%s", pkg, dir, err, out)
	}
	return program
}
