package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/url"

	"github.com/msgpath/msgpath/archive/segments"
)

// SQLite applies any write-ahead log that lies beside a file, and a log of another file destroys it.
// To tell them apart, a file gets a new random mark in its header whenever it is opened for writing,
// and in the first transaction after each checkpoint. Only that transaction can restart the log. So a
// log begins with page 1, which names the mark of the state that it builds on, and no older copy has that mark.

// mark is the header field user_version. It is 0 in the files of earlier releases.
type mark int32

func newMark() mark       { return 1 + rand.N[mark](math.MaxInt32) }
func newBackupMark() mark { return -newMark() }

// isBackup reports whether Backup wrote the file, and nobody has given it a mark since.
func (m mark) isBackup() bool { return m < 0 }

// usedCookie is the least schema_version of a file that was opened for writing. A copy by SQLite's backup
// API may have the mark of a log and yet lack a part of it. Its schema_version counts from 1.
const usedCookie = 1 << 20

// header is what page 1 says about the origin of a file.
type header struct {
	mark     mark
	previous mark   // application_id: the mark before the last change, or the same as mark
	cookie   uint32 // schema_version: it never falls within one file, and VACUUM INTO adds 1 in the copy
	pages    uint32 // size of the database; a transaction that changes it writes page 1
	migrated bool   // Open would not change the tables before it sets a mark; known of a file only
}

// kinship is how well a log fits a file.
type kinship int

const (
	foreignLog kinship = iota
	doubtfulLog
	ownLog
)

// kinship tells whether a log with the header h belongs to a file with the header of.
func (h header) kinship(of header) kinship {
	switch {
	case h.mark != of.mark && h.previous != of.mark, h.cookie < of.cookie:
		return foreignLog
	case of.mark == 0 && of.cookie == 1 && h.cookie > 1 && of.migrated: // a backup by an earlier release, and the log of its original
		return foreignLog
	case of.mark == 0, h.cookie > of.cookie: // the log changes the tables, or the file is a copy by the backup API
		return doubtfulLog
	}
	return ownLog
}

func parseHeader(page []byte) header {
	word := binary.BigEndian.Uint32
	return header{mark: mark(word(page[60:])), previous: mark(word(page[68:])), cookie: word(page[40:]), pages: word(page[28:])}
}

func readMark(ctx context.Context, from querier) (m mark, err error) {
	err = from.QueryRowContext(ctx, "PRAGMA user_version").Scan(&m)
	return m, err
}

func setMarkSQL(previous, m mark) string {
	return fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", previous, m)
}

// changeMark stores the mark that next returns for the present one.
func (d *Database) changeMark(ctx context.Context, next func(mark) mark) error {
	ctx = context.WithoutCancel(ctx) // see statements
	tx, err := d.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	m, err := readMark(ctx, tx)
	if err != nil {
		return err
	}
	if _, err = tx.ExecContext(ctx, setMarkSQL(m, next(m))); err == nil {
		err = tx.Commit()
	}
	if isFull(err) && !m.isBackup() { // the archive can still be read, and its log fits the present mark
		return nil
	}
	return err
}

// renewMark gives the file a new mark. It must be the first write to a backup: until the file has
// the new mark, this transaction is what shows that the log is its own.
func (d *Database) renewMark(ctx context.Context) error {
	if err := d.changeMark(ctx, func(mark) mark { return newMark() }); err != nil {
		return err
	}
	if err := d.raiseCookie(ctx); err != nil {
		return err
	}
	// The next write restarts the log, without the former mark, so that the log does not fit copies
	// made before. Beside a reader or on a full disk, a later checkpoint has that effect.
	if _, _, _, err := d.checkpointWAL(context.WithoutCancel(ctx), d.checkpointer, "PASSIVE"); errors.Is(err, segments.ErrUnsynced) {
		return err
	}
	return d.changeMark(ctx, func(m mark) mark { return m })
}

// raiseCookie gives the file at least usedCookie.
func (d *Database) raiseCookie(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // see statements
	tx, err := d.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	var cookie int64
	if err := tx.QueryRowContext(ctx, "PRAGMA schema_version").Scan(&cookie); err != nil || cookie >= usedCookie {
		return err
	}
	if _, err = tx.ExecContext(ctx, fmt.Sprintf("PRAGMA schema_version = %d", usedCookie)); err == nil {
		err = tx.Commit()
	}
	if isFull(err) { // the archive can still be read
		return nil
	}
	return err
}

// advanceMark gives the file a new mark within the running transaction.
func (s *statements) advanceMark() error {
	conn, ok := s.conn.(driver.ExecerContext)
	if !ok {
		return fmt.Errorf("%T has no ExecContext", s.conn)
	}
	var m mark // read each time, since another process may have changed it
	if err := s.query(findMark, func(row []int64) { m = mark(row[0]) }); err != nil {
		return err
	}
	_, err := conn.ExecContext(context.Background(), setMarkSQL(m, newMark()), nil)
	return err
}

// checkLog refuses a file beside the log of another one.
func checkLog(ctx context.Context, file string, logger *slog.Logger) error {
	foreign, err := hasForeignLog(ctx, file, logger)
	if err == nil && foreign {
		err = foreignLogError(file)
	}
	return err
}

func foreignLogError(file string) error {
	return fmt.Errorf("%s-wal is the WAL of another archive, or of a later state of this one, and would corrupt the file: "+
		"nothing was changed; move that WAL away if the file is a backup", file)
}

// hasForeignLog reports whether the log beside a file was written for another file. It changes neither.
func hasForeignLog(ctx context.Context, file string, logger *slog.Logger) (bool, error) {
	salts := logSalts(file + "-wal")
	if salts == [8]byte{} {
		return false, nil // no log, as after Close
	}
	base, ok := fileHeader(ctx, file)
	if !ok {
		return false, ctx.Err() // a new file, or none that SQLite can read without its log
	}
	var frames, newHeader bool
	best := foreignLog
	err := readLog(file+"-wal", func(f frame) bool {
		frames = true
		newHeader = newHeader || f.number == 1 || f.pages != 0 && f.pages != base.pages
		if f.number == 1 {
			best = max(best, parseHeader(f.page).kinship(base))
		}
		return best != ownLog
	})
	if err != nil || !frames || best == ownLog {
		return false, err
	}
	if now, _ := fileHeader(ctx, file); now != base || logSalts(file+"-wal") != salts {
		return false, ctx.Err() // a process is using both
	}
	if best == foreignLog && newHeader {
		return true, nil
	}

	// Marks do not tell, as in a log without page 1 that an earlier release wrote. The log is foreign
	// if it breaks a file that is intact without it.
	logger.Info("archive reads its whole file to check that the log beside it is its own", "file", file)
	with, err := isIntact(ctx, file, readOnlyPool)
	if with || err != nil {
		return false, err
	}
	return isIntact(ctx, file, poolWithoutLog)
}

// fileHeader returns the header that a file has without its log, except for previous. It asks SQLite,
// since closing the file here would release the locks of all connections of this process.
func fileHeader(ctx context.Context, file string) (h header, ok bool) {
	db, err := poolWithoutLog(file)
	if err != nil {
		return h, false
	}
	defer func() { _ = db.Close() }() // read-only
	err = db.QueryRowContext(ctx, `SELECT user_version, schema_version, page_count FROM pragma_user_version, pragma_schema_version, pragma_page_count
		WHERE EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'messages')`).Scan(&h.mark, &h.cookie, &h.pages)
	var version int64
	h.migrated = db.QueryRowContext(ctx, versionSQL).Scan(&version) == nil && version >= readSchema
	return h, err == nil
}

// isIntact reports whether the pages and indexes of a file agree with each other.
func isIntact(ctx context.Context, file string, open func(string) (*sql.DB, error)) (bool, error) {
	db, err := open(file)
	if err != nil {
		return false, err
	}
	defer func() { _ = db.Close() }() // read-only
	var finding string
	err = db.QueryRowContext(ctx, "PRAGMA integrity_check(1)").Scan(&finding)
	if isCorrupt(err) {
		return false, nil
	}
	return finding == "ok", err
}

// readOnlyPool returns a connection that never moves the log into the file.
func readOnlyPool(file string) (*sql.DB, error) {
	return pool(fileURI(file), 1, url.Values{"mode": {"ro"}, "_busy_timeout": {fmt.Sprint(busyTimeout.Milliseconds())}})
}

// poolWithoutLog returns a connection that ignores the log and takes no locks.
func poolWithoutLog(file string) (*sql.DB, error) {
	return pool(fileURI(file), 1, url.Values{"mode": {"ro"}, "immutable": {"1"}})
}
