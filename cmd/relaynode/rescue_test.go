package main

import (
	"bytes"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/node"
)

// A corruptArchive is the file relay.db, with one zeroed page.
type corruptArchive struct {
	*testing.T
	dir  string
	rows []archive.Row
}

// newCorruptArchive stores 300 old messages, half of them with a payload outside the file. It then zeroes a leaf in the
// middle of tree, which is a table or an index.
func newCorruptArchive(t *testing.T, tree string) corruptArchive {
	a := corruptArchive{T: t, dir: t.TempDir()}
	for i := range 300 {
		a.rows = append(a.rows, archivetest.Numbered(uint64(i), 1_700_000_000e9+int64(i), 100+i%2*5000))
	}
	file := filepath.Join(a.dir, "relay.db")
	d, err := sqlite.Open(t.Context(), file)
	a.check(err)
	_, err = d.Insert(t.Context(), a.rows)
	a.check(err)
	a.check(d.Close())

	db, err := sql.Open("sqlite", file)
	a.check(err)
	var offset, size int
	a.check(db.QueryRow(`WITH leaves AS (SELECT * FROM dbstat WHERE name = ? AND pagetype = 'leaf' ORDER BY path)
		SELECT pgoffset, pgsize FROM leaves LIMIT 1 OFFSET (SELECT count(*) / 2 FROM leaves)`, tree).Scan(&offset, &size))
	a.check(db.Close())
	data, err := os.ReadFile(file)
	a.check(err)
	clear(data[offset : offset+size])
	a.check(os.WriteFile(file, data, 0o600))
	return a
}

func (a corruptArchive) check(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

// verify returns what relaynode verify prints, and requires the exit code want.
func (a corruptArchive) verify(want int) string {
	a.Helper()
	var out bytes.Buffer
	args := []string{"verify", "--archive", "sqlite:" + filepath.Join(a.dir, "relay.db")}
	if code := runArchiveCommand(a.Context(), args, &out, &out); code != want {
		a.Fatalf("verify exited with %d, want %d:\n%s", code, want, &out)
	}
	return out.String()
}

// shell runs commands beside the archive, and returns the error of the first that fails.
func (a corruptArchive) shell(commands ...string) error {
	sh := exec.CommandContext(a.Context(), "sh", "-ec", strings.Join(commands, "\n"))
	sh.Dir = a.dir
	if out, err := sh.CombinedOutput(); err != nil {
		return fmt.Errorf("%w:\n%s", err, out)
	}
	return nil
}

// requireHolds requires an intact archive with exactly the messages of want.
func (a corruptArchive) requireHolds(want []archive.Row) {
	a.Helper()
	a.verify(exitOK)
	d, err := sqlite.Open(a.Context(), filepath.Join(a.dir, "relay.db"))
	a.check(err)
	defer d.Close()
	got, err := d.Select(a.Context(), archive.Selection{Limit: 2 * len(a.rows)})
	a.check(err)
	if !slices.EqualFunc(got, want, func(x, y archive.Row) bool { return x.Key == y.Key }) {
		a.Errorf("the archive holds %d messages, which are not the %d that it should", len(got), len(want))
	}
}

// rescueCommands returns the lines of the code blocks under "A corrupt database".
func rescueCommands(t *testing.T) (rebuild, syncNodes, afterSync []string) {
	page, err := os.ReadFile("../../docs/node.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n### A corrupt database\n")
	text, _, _ = strings.Cut(text, "\n### ")
	blocks := manualBlock.FindAllStringSubmatch(text, -1)
	if len(blocks) != 3 {
		t.Fatalf("the section has %d code blocks, want 3", len(blocks))
	}
	lines := func(block []string) []string { return strings.Split(strings.TrimSpace(block[2]), "\n") }
	return lines(blocks[0]), lines(blocks[1]), lines(blocks[2])
}

func TestVerifyReportsEachCorruptPage(t *testing.T) {
	t.Parallel()
	for tree, summary := range map[string]string{
		"messages":                    " of 300 messages cannot be read, 0 are corrupt, and ",
		"messages_hash":               "not all messages were checked, only the first 0: ", // opening reads this index
		"messages_by_topics":          "0 of 300 messages are corrupt\n",
		"sqlite_autoindex_messages_1": "not all messages were checked, only the first ",
	} {
		t.Run(tree, func(t *testing.T) {
			out := newCorruptArchive(t, tree).verify(exitFailed)
			for _, want := range []string{"corrupt file: ", summary, "relaynode restore"} {
				if !strings.Contains(out, want) {
					t.Errorf("verify has not printed %q:\n%s", want, out)
				}
			}
		})
	}
}

// The messages that verify lists are exactly those that the manual's steps lose.
func TestRescueByStoreSync(t *testing.T) {
	t.Parallel()
	_, syncNodes, afterSync := rescueCommands(t)
	a := newCorruptArchive(t, "messages")
	findings := a.verify(exitFailed)
	readable := slices.DeleteFunc(slices.Clone(a.rows), func(r archive.Row) bool {
		return strings.Contains(findings, "unreadable message: "+r.Key.Hash.String())
	})
	if lost := len(a.rows) - len(readable); lost == 0 || lost > 30 {
		t.Fatalf("verify lists %d messages, want those of one page:\n%s", lost, findings)
	}
	if intact := fmt.Sprintf(" %d are intact", len(readable)); !strings.Contains(findings, intact) {
		t.Errorf("verify has not printed %q:\n%s", intact, findings)
	}

	t.Run("two nodes", func(t *testing.T) { // the end of the subtest ends them
		m := manualReader{T: t, dir: a.dir}
		m.start(syncNodes[0])
		m.start(strings.Replace(syncNodes[1], "$OLD", "$PEER", 1))
		p2ptest.Poll(t, "the readable messages", func() bool {
			f, err := node.VerifyArchive(t.Context(), "sqlite:"+filepath.Join(a.dir, "rescued.db"), nil)
			return err == nil && f.Messages == int64(len(readable))
		})
	})
	a.check(a.shell(afterSync...))
	a.requireHolds(readable)
}

func TestRescueByRebuilding(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sqlite3"); err != nil && os.Getenv("MSGPATH_REQUIRE_SQLITE3") == "1" {
		t.Fatalf("sqlite3 is required: %v", err)
	} else if err != nil {
		t.Skipf("THE REBUILDING OF AN ARCHIVE IS NOT CHECKED: %v", err)
	}
	rebuild, _, _ := rescueCommands(t)
	for _, index := range []string{"sqlite_autoindex_messages_1", "messages_hash", "messages_by_topics"} {
		t.Run(index, func(t *testing.T) {
			a := newCorruptArchive(t, index)
			a.check(a.shell(rebuild...))
			a.requireHolds(a.rows)
		})
	}
	t.Run("a copy that is not whole", func(t *testing.T) {
		a := newCorruptArchive(t, "messages")
		if err := a.shell(rebuild...); err == nil || !strings.Contains(err.Error(), "not an archive") {
			t.Errorf("got %v, want restore to refuse the copy", err)
		}
		a.verify(exitFailed)
	})
}
