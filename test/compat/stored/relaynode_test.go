package stored

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// This test upgrades as an operator does: it starts the node on its old identity key and archive,
// then verifies and backs up the archive.
func TestRelaynodeUpgrade(t *testing.T) {
	if !slow && os.Getenv("MSGPATH_COMPAT_TESTS") == "" {
		t.Skip("make compat and make check run this: it builds relaynode")
	}
	const peerID = "12D3KooWQpJy4t4CBLJ7qcBv5xmWPCcZS524TBiKfCvaWo7Auwnd" // as the release logged it
	run := func(t *testing.T, program string, args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	relaynode := filepath.Join(t.TempDir(), "relaynode")
	run(t, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", relaynode, root+"/cmd/relaynode")

	eachDatabase(t, oldArchives, func(t *testing.T, fixture string, d database) {
		archive := "--archive=" + d.dialect("sqlite:", "") + string(d)
		node := exec.CommandContext(t.Context(), relaynode, archive, "--listen=/ip4/127.0.0.1/tcp/0", "--identity=testdata/c9d9362/identity.key")
		stderr, err := node.StderrPipe()
		must(t, err)
		must(t, node.Start())
		var log strings.Builder
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			log.WriteString(lines.Text() + "\n")
			if strings.Contains(lines.Text(), "node is ready") {
				must(t, node.Process.Signal(os.Interrupt))
			}
		}
		if err := node.Wait(); err != nil || !strings.Contains(log.String(), peerID) || !strings.Contains(log.String(), "archive migrated") {
			t.Fatalf("%v, want a migration and peer %s:\n%s", err, peerID, &log)
		}

		if out := run(t, relaynode, "verify", archive); !strings.Contains(out, "20 messages") {
			t.Errorf("verify: %s", out)
		}
		if !d.isPostgres() {
			backup := emptyLike(t, fixture)
			run(t, relaynode, "backup", archive, string(backup))
			must(t, checkAnswers(t.Context(), fixture, backup))
		}
	})
}
