package sqlite

import (
	"context"
	"database/sql"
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
// To tell them apart, a file gets a new random mark in its header whenever it is opened for writing.
// The header is on page 1, which a log has whenever the file grows or reuses a page.

// mark is the header field user_version. It is 0 in the files of earlier releases.
type mark int32

func newMark() mark       { return 1 + rand.N[mark](math.MaxInt32) }
func newBackupMark() mark { return -newMark() }

// isBackup reports whether Backup wrote the file, and nobody has given it a mark since.
func (m mark) isBackup() bool { return m < 0 }

// header is what page 1 says about the origin of a file.
type header struct {
	mark     mark
	previous mark   // application_id: the former mark in the transaction that changes it, later the same as mark
	cookie   uint32 // schema_version: 1 in a copy by SQLite's backup API, more where tables were created
	pages    uint32 // size of the database; a transaction that changes it writes page 1
}

// follows reports whether a log with the header h may belong to a file with the header of.
func (h header) follows(of header) bool {
	if of.mark == 0 && of.cookie == 1 && h.cookie != 1 { // a backup by an earlier release, and the log of its original
		return false
	}
	return h.mark == of.mark || h.previous == of.mark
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
	// The next write begins the log anew, without the former mark, so that the log does not fit copies
	// made before. Beside a reader or on a full disk, a later checkpoint has that effect.
	if _, _, _, err := d.moveLog(context.WithoutCancel(ctx), d.checkpointer, "PASSIVE"); errors.Is(err, segments.ErrUnsynced) {
		return err
	}
	return d.changeMark(ctx, func(m mark) mark { return m })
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
	return fmt.Errorf("%s-wal is the log of another archive, or of a later state of this one, and would damage the file: "+
		"nothing was changed; move that log away if the file is a backup", file)
}

// hasForeignLog reports whether the log beside a file was written for another file. It changes neither.
func hasForeignLog(ctx context.Context, file string, logger *slog.Logger) (bool, error) {
	own, ok := fileHeader(ctx, file)
	if !ok {
		return false, ctx.Err() // a new file, or none that SQLite can read without its log
	}
	var frames, newHeader, fits bool
	err := readLog(file+"-wal", func(f frame) bool {
		frames = true
		newHeader = newHeader || f.number == 1 || f.pages != 0 && f.pages != own.pages
		fits = f.number == 1 && parseHeader(f.page).follows(own)
		return !fits
	})
	if err != nil || !frames || fits && own.mark != 0 {
		return false, err
	}
	if !fits && (newHeader || own.mark.isBackup()) {
		now, _ := fileHeader(ctx, file)
		return now == own, ctx.Err() // if not, a process is using both
	}

	// Marks do not tell. The log is foreign if it breaks a file that is intact without it.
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
