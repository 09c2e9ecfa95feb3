package sqlite

import (
	"path/filepath"
	"runtime"
	"testing"
	"weak"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// The arguments of the statements are reused, and must not keep the last message in memory.
func TestInsertedMessageIsFreed(t *testing.T) {
	d := openFile(t, Options{}, filepath.Join(t.TempDir(), "archive.db"))
	row := archivetest.Numbered(1, 1, 100)
	payload := weak.Make(&row.Message.Payload[0])
	mustInsert(t, d, []archive.Row{row})
	if runtime.GC(); payload.Value() != nil {
		t.Error("the database keeps the payload of its last row in memory")
	}
}

// By the contract of sql.Scanner, the driver may reuse its bytes after Scan.
func TestOptionalBytesCopiesTheDriversValue(t *testing.T) {
	value := []byte("meta")
	var got optionalBytes
	err := got.Scan(value)
	if clear(value); err != nil || string(got) != "meta" {
		t.Errorf("scanned %q, %v", got, err)
	}
}
