package sqlite

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// No flipped bit in the file may make Select return an altered message. Nearly all flips lose at most one message, and
// the others can still be read and deleted. The exceptions are flips in the structure of SQLite's pages.
func TestFlippedBits(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	flips, maxFailedShare := 100, 0.1
	if os.Getenv("MSGPATH_LONG_TESTS") != "" {
		flips = 1_000
	}
	name, file, rows, want := fileToDamage(t)
	failed := make(map[string]int)
	random := rand.New(rand.NewPCG(1, 2))
	for range flips {
		at, bit := random.IntN(len(file)), byte(1)<<random.IntN(8)
		file[at] ^= bit
		if err := os.WriteFile(name, file, 0o600); err != nil {
			t.Fatal(err)
		}
		file[at] ^= bit
		if failure := readAndDeleteAll(t, name, rows, want); failure != "" {
			failed[failure]++
		}
	}
	sum := 0
	for failure, n := range failed {
		t.Logf("%d of %d flips: %s", n, flips, failure)
		sum += n
	}
	if float64(sum) > maxFailedShare*float64(flips) {
		t.Errorf("%d of %d flips cost more than a message, want at most %v", sum, flips, maxFailedShare)
	}
}

// Setting the high bit in the last byte of a record's size extends that varint over the rowid. The row is then
// unreadable and out of order, so Delete's search for the next readable row could return to it forever.
func TestDeleteEndsIfRowsAreOutOfOrder(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	name, file, rows, want := fileToDamage(t)
	file[offsetOfRowid(t, file, 185)-1] |= 0x80
	if err := os.WriteFile(name, file, 0o600); err != nil {
		t.Fatal(err)
	}
	if failure := readAndDeleteAll(t, name, rows, want); !strings.HasPrefix(failure, "messages cannot be deleted") ||
		!strings.Contains(failure, "malformed") {
		t.Errorf("got %q, want Delete to report the corruption", failure)
	}
}

// offsetOfRowid searches the table leaf pages of file for rowid, which must be a two-byte varint (128 to 16,383). See
// https://sqlite.org/fileformat.html#b_tree_pages.
func offsetOfRowid(t *testing.T, file []byte, rowid int) int {
	const tableLeaf, headerBytes = 13, 8
	pageBytes := int(binary.BigEndian.Uint16(file[16:]))
	for page := pageBytes; page < len(file); page += pageBytes {
		if file[page] != tableLeaf {
			continue
		}
		for cell := range int(binary.BigEndian.Uint16(file[page+3:])) {
			at := page + int(binary.BigEndian.Uint16(file[page+headerBytes+2*cell:]))
			for file[at] >= 0x80 { // the size of the record is a varint
				at++
			}
			if file[at+1] == 0x80|byte(rowid>>7) && file[at+2] == byte(rowid&0x7f) {
				return at + 1
			}
		}
	}
	t.Fatalf("no row has the rowid %d", rowid)
	return 0
}

// fileToDamage returns a closed archive of 300 messages, the content of its file, and the messages.
func fileToDamage(t *testing.T) (name string, file []byte, rows []archive.Row, want map[message.Hash]*pb.WakuMessage) {
	name = filepath.Join(testutil.MemoryDir(t), "archive.db")
	d, err := Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	want = make(map[message.Hash]*pb.WakuMessage)
	for i := range 300 {
		r := archivetest.Numbered(uint64(i), 1_700_000_000_000_000_000+int64(i), 100+i%2*4000)
		rows, want[r.Key.Hash] = append(rows, r), r.Message
	}
	mustInsert(t, d, rows)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if file, err = os.ReadFile(name); err != nil {
		t.Fatal(err)
	}
	return name, file, rows, want
}

// readAndDeleteAll reads and then deletes all messages of a damaged file. It returns what failed, or "".
func readAndDeleteAll(t *testing.T, name string, rows []archive.Row, want map[message.Hash]*pb.WakuMessage) string {
	d, err := Options{Logger: slog.New(slog.DiscardHandler)}.Open(t.Context(), name)
	if err != nil {
		return "it cannot be opened"
	}
	defer func() { _ = d.Close() }() // the next flip overwrites the file
	got, err := d.Select(t.Context(), archive.Selection{Data: true, Limit: 2 * len(rows)})
	if err != nil {
		return fmt.Sprint("messages cannot be read: ", err)
	}
	intact := 0
	var keys []message.Key
	for _, r := range got {
		keys = append(keys, r.Key)
		if !r.Damaged {
			intact++
			if !proto.Equal(want[r.Key.Hash], r.Message) {
				t.Errorf("altered message %v", r.Key)
			}
		}
	}
	if intact < len(rows)-1 {
		return "several messages are lost"
	}
	if err := d.Delete(t.Context(), keys); err != nil {
		return fmt.Sprint("messages cannot be deleted: ", err)
	}
	if left, err := d.Select(t.Context(), archive.Selection{Sizes: true, Limit: len(rows)}); err != nil || len(left) > 1 {
		return fmt.Sprintf("%d messages are left: %v", len(left), err)
	}
	return ""
}
