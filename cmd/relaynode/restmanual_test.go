package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The commands that run until they are interrupted are made to end: tail stops at the end of its file, and subscribe,
// which testdata/client.txtar runs, prints its help.
func TestRESTManualExamples(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("NOT CHECKED: curl is not in PATH")
	}
	page, err := os.ReadFile("../../docs/rest.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := manualBlock.FindAllStringSubmatch(string(page), -1)
	wants := []string{`"messageHash"`, `"aGVsbG8="`} // what the last command of each block prints
	if len(blocks) != len(wants) {
		t.Fatalf("docs/rest.md has %d code blocks, want %d", len(blocks), len(wants))
	}
	m := manualReader{T: t, dir: t.TempDir()}
	for _, name := range []string{"photo.jpg", "app.log"} {
		if err := os.WriteFile(filepath.Join(m.dir, name), []byte("content\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.start("relaynode dev")
	// A block is repeated as a whole, because its query can come before the message is stored.
	toOneCommand := strings.NewReplacer("\n", " && ", "tail -f", "tail", "relaynode subscribe", "relaynode subscribe --help")
	for i, block := range blocks {
		m.await("export no_proxy=127.0.0.1 && "+toOneCommand.Replace(strings.TrimSpace(block[2])), wants[i])
	}
}
