package sqlite

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
)

// If database/sql discards the writer's connection, Insert must prepare its statements again on a new one.
func TestInsertsOnANewConnection(t *testing.T) {
	d := openFile(t, Options{inlineBytes: 1}, filepath.Join(t.TempDir(), "archive.db"))
	rows := tinyRows(2)
	mustInsert(t, d, rows[:1])
	before := d.statements.conn
	conn, err := d.writer.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := conn.Raw(func(any) error { return driver.ErrBadConn }); !errors.Is(err, driver.ErrBadConn) {
		t.Fatal(err)
	}
	_ = conn.Close() // ErrBadConn has closed it already
	mustInsert(t, d, rows[1:])
	if d.statements.conn == before {
		t.Error("the connection stayed")
	}
}

func TestDirectRefusesOtherDrivers(t *testing.T) {
	var d statements
	if err := d.prepare("no connection"); err == nil {
		t.Error("prepare accepted a string as a connection")
	}
	if err := d.close(); err != nil {
		t.Error(err)
	}
}

// A panic in Insert reaches the caller, rolls the batch back and releases the write lock.
func TestPanicInInsert(t *testing.T) {
	for _, name := range []string{Memory, filepath.Join(t.TempDir(), "archive.db")} {
		d := openFile(t, Options{inlineBytes: 1}, name)
		rows := tinyRows(3)
		mustInsert(t, d, rows[:1])
		realStore := d.payloads
		d.payloads = nil // makes Insert panic
		func() {
			defer func() {
				if v := recover(); v == nil || !strings.Contains(fmt.Sprint(v), "nil pointer") {
					t.Errorf("%s: panic: %v", name, v)
				}
			}()
			_, _ = d.Insert(t.Context(), rows[1:2])
		}()
		d.payloads = realStore
		if name != Memory {
			if err := tryWriteLock(t, name); err != nil {
				t.Errorf("another process: %v", err)
			}
		}
		if _, err := archive.Get(t.Context(), d, rows[1].Key.Hash); !errors.Is(err, archive.ErrNotFound) {
			t.Errorf("%s: the row of the panic: %v", name, err)
		}
		mustInsert(t, d, rows[1:])
		requireGets(t, d, rows)
	}
}
