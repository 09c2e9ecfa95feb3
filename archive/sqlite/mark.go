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

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

// SQLite applies any write-ahead log ("log") that lies beside a database file, and a log that was written for another
// file corrupts the database. Marks detect such a foreign log.
//
// A mark is a random number in the file's header, which is on page 1. The header also keeps the previous mark. A file
// gets a new mark whenever it is opened for writing, and in the first transaction after each checkpoint. Only such a
// transaction can restart the log, that is, overwrite it from the beginning. So if a file has mark A when its log
// begins, the log's first copy of page 1 has the previous mark A. No older copy of the file has mark A.

// mark is stored in the header field user_version. It is 0 in the files of earlier releases.
type mark int32

func newMark() mark       { return 1 + rand.N[mark](math.MaxInt32) }
func newBackupMark() mark { return -newMark() }

// isBackup reports whether m is the mark of a backup that has not been opened for writing. Backup gives its copy a
// negative mark, and all later marks are positive.
func (m mark) isBackup() bool { return m < 0 }

// minWrittenCookie is the value to which Open raises the schema cookie (schema_version) of a file that it opens for
// writing. That distinguishes the file from a copy made by SQLite's backup API, whose cookie starts at 1. The mark
// alone cannot: the copy's mark may match a log, although the file changed after the copy and before that log began.
const minWrittenCookie = 1 << 20

// header holds the fields of page 1 that show whether a log and a file belong together.
type header struct {
	mark         mark
	previousMark mark   // application_id: the value of mark before its last change, or the same as mark
	cookie       uint32 // schema_version: it never falls within one file, and VACUUM INTO adds 1 in the copy
	pages        uint32 // size of the database; a transaction that changes it writes page 1

	// sinceSchema5 says that the tables have version 5 (minReadOnlySchema) or later. Open gives such a file a mark
	// before it migrates the tables. Only fileHeader sets this field.
	sinceSchema5 bool
}

// logFit says how likely it is that a log was written for a file.
type logFit int

const (
	foreignLog  logFit = iota // written for another file, or for a later state of this one
	doubtfulLog               // the headers do not tell
	ownLog                    // written for this file
)

// fitTo judges whether a log belongs to a database file. h is a header from the log, and file is the file's header.
func (h header) fitTo(file header) logFit {
	switch {
	case h.mark != file.mark && h.previousMark != file.mark, h.cookie < file.cookie:
		return foreignLog
	case file.mark == 0 && file.cookie == 1 && h.cookie > 1 && file.sinceSchema5:
		// The file is a backup made by an earlier release, and the log belongs to the file that was backed up.
		return foreignLog
	case file.mark == 0, h.cookie > file.cookie:
		// A higher cookie means that the log changes the tables, or that the file is a copy by the backup API.
		return doubtfulLog
	}
	return ownLog
}

func parseHeader(page []byte) header {
	word := binary.BigEndian.Uint32
	return header{
		mark: mark(word(page[60:])), previousMark: mark(word(page[68:])),
		cookie: word(page[40:]), pages: word(page[28:]),
	}
}

func readMark(ctx context.Context, db querier) (m mark, err error) {
	err = db.QueryRowContext(ctx, "PRAGMA user_version").Scan(&m)
	return m, err
}

func setMarkSQL(previous, m mark) string {
	return fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", previous, m)
}

// changeMark replaces the file's mark m by next(m), and stores m as the previous mark.
func (d *Database) changeMark(ctx context.Context, next func(mark) mark) error {
	ctx = context.WithoutCancel(ctx) // cancellation could close the connection and leak prepared statements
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
	if isDiskFull(err) && !m.isBackup() { // ignore: the archive stays readable, and its log matches the old mark
		return nil
	}
	return err
}

// renewMark gives the file a new mark. If the file is a backup, this must be the first write to it. The write puts the
// backup's mark into the log as the previous mark, which ties the log to the file until a checkpoint moves the new
// mark into the file.
func (d *Database) renewMark(ctx context.Context) error {
	if err := d.changeMark(ctx, func(mark) mark { return newMark() }); err != nil {
		return err
	}
	if err := d.raiseCookie(ctx); err != nil {
		return err
	}
	// Checkpoint, so that the changeMark below restarts the log. The log then no longer contains the former mark, and
	// so does not match earlier copies of the file. If a reader or a full disk prevents this, a later checkpoint has
	// the same effect.
	if _, _, _, err := d.checkpointWAL(context.WithoutCancel(ctx), d.checkpointer, "PASSIVE"); errors.Is(err, segments.ErrUnsynced) {
		return err
	}
	return d.changeMark(ctx, func(m mark) mark { return m })
}

// raiseCookie raises schema_version to at least minWrittenCookie.
func (d *Database) raiseCookie(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // cancellation could close the connection and leak prepared statements
	tx, err := d.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	var cookie int64
	if err := tx.QueryRowContext(ctx, "PRAGMA schema_version").Scan(&cookie); err != nil || cookie >= minWrittenCookie {
		return err
	}
	if _, err = tx.ExecContext(ctx, fmt.Sprintf("PRAGMA schema_version = %d", minWrittenCookie)); err == nil {
		err = tx.Commit()
	}
	if isDiskFull(err) { // the archive can still be read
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
	if err := s.query(selectMark, func(row []int64) { m = mark(row[0]) }); err != nil {
		return err
	}
	_, err := conn.ExecContext(context.Background(), setMarkSQL(m, newMark()), nil)
	return err
}

// checkLog returns an error if the log beside file was written for another file.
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

// hasForeignLog reports whether the log beside a file was written for another file. It changes neither file nor log.
func hasForeignLog(ctx context.Context, file string, logger *slog.Logger) (bool, error) {
	salts := logSalts(file + "-wal")
	if salts == [8]byte{} {
		return false, nil // no log, as after Close
	}
	fileHdr, ok := fileHeader(ctx, file)
	if !ok {
		return false, ctx.Err() // SQLite cannot read the file without its log
	}
	var hasFrames, changesHeader bool
	bestFit := foreignLog
	err := readLog(file+"-wal", func(f frame) bool {
		hasFrames = true
		changesHeader = changesHeader || f.pageNumber == 1 || f.databasePages != 0 && f.databasePages != fileHdr.pages
		if f.pageNumber == 1 {
			bestFit = max(bestFit, parseHeader(f.page).fitTo(fileHdr))
		}
		return bestFit != ownLog
	})
	if err != nil || !hasFrames || bestFit == ownLog {
		return false, err
	}
	if now, _ := fileHeader(ctx, file); now != fileHdr || logSalts(file+"-wal") != salts {
		return false, ctx.Err() // the file or the log has just changed, so a process is using them together
	}
	if bestFit == foreignLog && changesHeader {
		return true, nil
	}

	// The marks are inconclusive, for example in a log without page 1 that an earlier release wrote. So treat the
	// log as foreign if the file fails an integrity check with the log, and passes it without the log.
	logger.Info("reading the whole archive file to check that the WAL belongs to it", "file", file)
	intactWithLog, err := isIntact(ctx, file, readOnlyPool)
	if intactWithLog || err != nil {
		return false, err
	}
	return isIntact(ctx, file, poolWithoutLog)
}

// fileHeader returns the header that a file has without its log, leaving previousMark zero. It reads through SQLite,
// because closing a descriptor of the file here would release the POSIX locks of all connections of this process.
func fileHeader(ctx context.Context, file string) (h header, ok bool) {
	db, err := poolWithoutLog(file)
	if err != nil {
		return h, false
	}
	defer func() { _ = db.Close() }() // read-only
	err = db.QueryRowContext(ctx, `SELECT user_version, schema_version, page_count
		FROM pragma_user_version, pragma_schema_version, pragma_page_count`).Scan(&h.mark, &h.cookie, &h.pages)
	var version int64
	h.sinceSchema5 = db.QueryRowContext(ctx, versionSQL).Scan(&version) == nil && version >= minReadOnlySchema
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
	return openPool(fileURI(file), 1,
		url.Values{"mode": {"ro"}, "_busy_timeout": {fmt.Sprint(busyTimeout.Milliseconds())}})
}

// poolWithoutLog returns a connection that ignores the log and takes no locks.
func poolWithoutLog(file string) (*sql.DB, error) {
	return openPool(fileURI(file), 1, url.Values{"mode": {"ro"}, "immutable": {"1"}})
}
