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
)

// A node of the last release and one of this tree exchange the 1,500 messages of their shared topic,
// whichever node begins the session. In some cases one node also has 40,000 messages on a topic of its own, more
// than a node can remember as refused (p2p.Options.Refusals).
func TestSyncWithLastRelease(t *testing.T) {
	programs := buildOldAndNew(t, "syncpeer")
	for _, extra := range [][2]int{{0, 0}, {40_000, 0}, {0, 40_000}} {
		archives := [2]string{fmt.Sprint("shared:0:1000,old:0:", extra[0]), fmt.Sprint("shared:500:1500,new:0:", extra[1])}
		for initiator, name := range []string{"old", "new"} {
			t.Run(fmt.Sprint(name, " begins, other topics ", extra), func(t *testing.T) {
				responder := 1 - initiator
				address, stop := startPeer(t, programs[responder], archives[responder])
				var counts [2]string
				cmd := exec.CommandContext(t.Context(), programs[initiator], archives[initiator], address)
				cmd.Stderr = t.Output()
				out, err := cmd.Output()
				counts[initiator], counts[responder] = strings.TrimSpace(string(out)), stop()
				if want := [2]string{fmt.Sprint(1500 + extra[0]), fmt.Sprint(1500 + extra[1])}; err != nil || counts != want {
					t.Errorf("the old and the new node have %q messages, want %q; error %v", counts, want, err)
				}
			})
		}
	}
}

// buildOldAndNew builds testdata/name against the last release and against this tree, in that order.
func buildOldAndNew(t *testing.T, name string) [2]string {
	t.Helper()
	source := "test/compat/testdata/" + name
	old := unpack(t, releaseFiles(t, lastRelease()))
	if err := os.CopyFS(filepath.Join(old, name), os.DirFS(filepath.Join(root, source))); err != nil {
		t.Fatal(err)
	}
	return [2]string{buildProgram(t, old, "./"+name), buildProgram(t, root, "./"+source)}
}

// startPeer starts a syncpeer or a gossippeer. stop ends the peer and returns how many messages it has.
func startPeer(t *testing.T, program, argument string) (address string, stop func() string) {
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
	address, _ = out.ReadString('\n') // a missing address makes the dialing peer fail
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
	// With -trimpath all copies of a release share build cache entries. Without cgo, make dist shares them too.
	cmd := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-trimpath", "-ldflags=-s", "-o", program, pkg)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=", "CGO_ENABLED=0", testutil.FastCompiler)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s in %s: %v\n%s", pkg, dir, err, out)
	}
	return program
}
