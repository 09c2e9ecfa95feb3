package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"modernc.org/sqlite"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/segments"
)

// Memory is the name of a database that lives in memory and ends with Close.
const Memory = ":memory:"

// The connections that read a file at one time.
const (
	readers       = 4 // for queries
	upkeepReaders = 2 // for the retention and for fsyncs, so that neither waits for a query
)

// Database is an archive backend in one SQLite database. Large payloads are not in rows
// but in segments: for a file these lie beside it, see package segments.
type Database struct {
	name    string // as Open was given it
	file    string // Memory, or an absolute path without links
	options Options
	lock    *os.File    // see Options.Exclusive; nil: none
	frozen  fs.FileInfo // of a file that is read without locks, see freezeIfUnwritable; else nil

	*connections // reopen replaces them
	flusher      flusher
	queries      *gate
	reopening    reopening
	lost         int          // rows that recover deleted
	stored       atomic.Int64 // bytes of all messages, without the changes of other processes since open
	allowances   []allowance  // what Size leaves out

	checkpoints atomic.Int64 // counts the beginning and the end of each
	markedAt    int64        // checkpoints at the last advanceMark; belongs to whoever holds the writer

	// Each method holds mu for reading while it uses a connection, so that
	// Close returns when all are free.
	mu     sync.RWMutex
	closed bool
}

// connections are the connections to an open database, and its payload files.
type connections struct {
	log          string  // path of the write-ahead log; "" in memory
	writer       *sql.DB // exactly one connection
	reader       *sql.DB // for queries; the same as writer in memory
	upkeep       *sql.DB // reads for all but queries; the same as writer in memory
	checkpointer *sql.DB // one connection; nil in memory

	payloads payloadStore     // dir or memory
	dir      *segments.Dir    // nil in memory
	memory   *segments.Memory // nil for a file
	next     segments.Place   // where the next payload goes, in memory; a file's database knows

	statements    statements // of the writer
	partitionRows int64      // rows in the latest partition of the index by hash
	emptied       []int64    // segments without rows, whose files are not removed yet

	gaps gaps // that Delete has left in the segments

	selects selects // of reader and upkeep
}

// payloadStore keeps payloads at places that the caller chooses.
type payloadStore interface {
	Append(at segments.Place, payloads ...[]byte) error
	Read(at segments.Place) ([]byte, error)
	Close() error
}

var _ archive.Backend = (*Database)(nil)

// Open opens the database called name with the default [Options].
func Open(ctx context.Context, name string) (*Database, error) { return Options{}.Open(ctx, name) }

// Open opens the database called name: [Memory], or the path of a file, which is created
// if it does not exist. Its directory must exist. Symbolic links are followed, and a
// relative path is resolved now. Several processes may have one file open, but only one
// of them with Options.Exclusive. After a loss
// of power, Open deletes rows without a payload, see [Database.Lost]. It refuses a file
// that was moved without its payloads or lies beside the log of another file, and one written
// by a newer release. A file of an earlier release is migrated; Options.ReadOnly reads it as it is,
// or refuses it. If the file is missing or empty, Open moves the payloads and the log that are left
// of it aside, and logs a warning; see Files in the package comment.
func (o Options) Open(ctx context.Context, name string) (*Database, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if err := checkSystem(); err != nil && name != Memory {
		return nil, fmt.Errorf("sqlite: %w", err)
	}
	d := &Database{name: name, file: name, options: o.withDefaults(), queries: newGate(readers)}
	d.reopening.renew()
	if name == Memory { // see search.turn
		d.queries = newGate(1)
	}
	err := CheckName(name)
	if err == nil && name != Memory {
		err = d.admit(ctx)
	}
	if err == nil {
		err = d.open(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sqlite: open %q: %w", name, err), d.unlock())
	}
	return d, nil
}

// checkSystem refuses file archives on Windows, which has neither flock nor fsync of a directory.
func checkSystem() error {
	if runtime.GOOS == "windows" {
		return errors.New("file archives are not supported on Windows: use PostgreSQL or an in-memory archive")
	}
	return nil
}

// admit finds and locks the file, and refuses one that no connection may write to.
func (d *Database) admit(ctx context.Context) (err error) {
	if d.file, err = resolve(d.name); err != nil {
		return fmt.Errorf("unable to open database file: %w", err)
	}
	if d.options.Exclusive && !d.options.ReadOnly {
		if d.lock, err = lockFile(d.file + ".lock"); err != nil {
			return err
		}
	}
	if err := checkNotRestoring(d.file); err != nil {
		return err
	}
	if err := d.clearOrphans(); err != nil {
		return err
	}
	if d.options.ReadOnly {
		if err := d.freezeIfUnwritable(ctx); err != nil {
			return err
		}
	}
	if err := checkLog(ctx, d.file, d.options.Logger); err != nil {
		return err
	}
	return probeVersion(ctx, d.file, d.options.ReadOnly)
}

// open connects to the database, creates its tables, and makes rows and payloads agree.
func (d *Database) open(ctx context.Context) error {
	c, err := connect(d.file, d.options, d.frozen != nil)
	if err != nil {
		return err
	}
	d.connections = c
	version, err := d.migrate(ctx)
	if err == nil && d.dir != nil && !d.options.ReadOnly {
		if err = d.takeOver(ctx); err == nil && version < latestSchema {
			err = d.finishMigration(ctx, version)
		}
	}
	if err == nil {
		d.allowances, err = readAllowances(ctx, d.upkeep)
	}
	if err == nil { // also opens a connection for fsyncs, while there are file descriptors
		var bytes int64
		err = d.upkeep.QueryRowContext(ctx, "SELECT ifnull(sum(bytes), 0) FROM segments").Scan(&bytes)
		d.stored.Store(bytes)
	}
	if err == nil { // also opens a reader, see release
		err = d.reader.QueryRowContext(ctx, latestPartitionSQL, d.options.partition).Scan(&d.partitionRows)
	}
	if err = d.flusher.note(err); err != nil {
		return errors.Join(err, d.release(!errors.Is(err, segments.ErrUnsynced)))
	}
	return nil
}

// takeOver prepares a file for writing. A file that it refuses stays as it was.
func (d *Database) takeOver(ctx context.Context) error {
	if err := d.checkPayloads(ctx); err != nil {
		return err
	}
	if err := d.renewMark(ctx); err != nil {
		return fmt.Errorf("mark the file: %w", err)
	}
	if err := d.recover(ctx); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// latestPartitionSQL counts the rows of the latest partition, up to a limit. Another
// process counts its own inserts only, so a partition may get as many rows from each.
const latestPartitionSQL = `SELECT count(*) FROM
	(SELECT 1 FROM messages WHERE partition = (SELECT max(number) FROM partitions) LIMIT ?)`

// PayloadDir returns the folder with the segments of a database file. file must not be a
// symbolic link.
func PayloadDir(file string) string { return file + ".payloads" }

func connect(file string, o Options, frozen bool) (c *connections, err error) {
	c = new(connections)
	if file == Memory {
		c.writer, err = pool(Memory, 1, o.connection(Memory))
		c.reader, c.memory, c.next = c.writer, segments.NewMemory(), segments.Place{Segment: 1}
		c.payloads, c.upkeep = c.memory, c.writer
		return c, err
	}
	c.log, c.dir = file+"-wal", segments.New(PayloadDir(file))
	c.payloads = c.dir
	readOnly := o.connection(file, "query_only(1)")
	readOnly.Set("mode", "ro")
	readOnly.Del("_journal_mode") // a copy by VACUUM INTO has another, and only a writer can change it
	if frozen {
		readOnly.Set("immutable", "1")
	}
	if o.ReadOnly {
		c.reader, err = pool(fileURI(file), readers, readOnly)
		c.writer, c.upkeep, c.checkpointer = c.reader, c.reader, c.reader
		return c, err
	}
	// After a failed fsync, the page cache may have what the disk has not.
	if err := segments.Uncache(c.log); err != nil {
		return nil, err
	}
	for _, p := range []struct {
		pool        **sql.DB
		connections int
		setup       url.Values
	}{
		{&c.writer, 1, o.connection(file)},
		{&c.reader, readers, readOnly},
		{&c.upkeep, upkeepReaders, readOnly},
		{&c.checkpointer, 1, o.connection(file)},
	} {
		if *p.pool, err = pool(fileURI(file), p.connections, p.setup); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// CheckName returns what is wrong with a name that Open refuses without looking at the
// disk, nil if it would look.
func CheckName(name string) error {
	switch {
	case name == Memory:
		return nil
	case name == "":
		return errors.New("no file path")
	case strings.HasPrefix(name, "file:"), strings.HasPrefix(name, Memory):
		return errors.New("want :memory: or a file path, without options")
	case strings.ContainsRune(name, 0):
		return errors.New("file path holds a zero byte")
	}
	return nil
}

// resolve returns the absolute path of a file without links. SQLite follows links, and
// the payloads lie beside the file that it finds. The file need not exist.
func resolve(name string) (string, error) {
	abs, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	file, err := filepath.EvalSymlinks(abs)
	if !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(abs))
	if err != nil {
		return "", err
	}
	file = filepath.Join(dir, filepath.Base(abs))
	target, err := os.Readlink(file)
	if err != nil {
		return file, nil // a new file, and no link to one
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(dir, target)
	}
	return resolve(target)
}

// fileURI returns an absolute path as a URI, in which no character has a meaning.
func fileURI(path string) string {
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(path)}).String()
}

// pool returns up to n connections that never expire: a database in memory ends with its
// last connection. Transactions take the write lock when they begin, where SQLite waits
// for it. A transaction that first reads and then writes would fail at once while
// another one writes.
func pool(dsn string, n int, setup url.Values) (*sql.DB, error) {
	connector, err := sqlite.NewConnector(dsn + "?" + setup.Encode())
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(n)
	db.SetMaxIdleConns(n)
	db.SetConnMaxLifetime(0)
	db.SetConnMaxIdleTime(0)
	return db, nil
}

// Close waits for the calls at work, flushes everything and closes the connections.
func (d *Database) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil
	}
	d.closed = true
	err := d.flusher.stop()
	if err == nil && d.dir != nil && !d.options.ReadOnly {
		err = d.flush(context.Background(), "TRUNCATE")
	}
	err = errors.Join(err, d.release(!errors.Is(err, segments.ErrUnsynced)), d.unlock(), d.checkFrozen())
	if err != nil {
		return fmt.Errorf("sqlite: close %q: %w", d.name, err)
	}
	return nil
}

// unlock lets another process open the file with Options.Exclusive.
func (d *Database) unlock() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}

// release closes the prepared statements and then their connections, which SQLite would
// keep otherwise. The last connection moves the log into the file, unless it is read-only.
// checkpointWAL is false after a failed fsync: pages of the log may have changed, and only the
// next open checks them.
func (c *connections) release(checkpointWAL bool) error {
	err := c.selects.close()
	if c.statements.conn != nil {
		conn, connErr := c.writer.Conn(context.Background())
		if connErr == nil {
			connErr = conn.Raw(func(raw any) error {
				if raw != c.statements.conn {
					return nil // database/sql has closed theirs
				}
				return c.statements.close()
			})
			_ = conn.Close() // returns it to the pool
		}
		err = errors.Join(err, connErr)
	}
	if c.dir != nil {
		if checkpointWAL {
			err = errors.Join(err, c.reader.Close(), c.upkeep.Close())
		}
		err = errors.Join(err, c.checkpointer.Close())
	}
	return errors.Join(err, c.writer.Close(), c.reader.Close(), c.upkeep.Close(), c.payloads.Close())
}

// use reserves d for the caller, who calls d.mu.RUnlock unless it fails.
func (d *Database) use() error {
	d.mu.RLock()
	if d.closed {
		d.mu.RUnlock()
		return archive.ErrClosed
	}
	return nil
}

// useSynced is use for a caller that changes the database. After a failed fsync it first opens
// the file again.
func (d *Database) useSynced(ctx context.Context) error {
	for {
		if err := d.use(); err != nil {
			return err
		}
		if d.flusher.failedSync() == nil {
			return nil
		}
		d.mu.RUnlock()
		if err := d.reopen(ctx, false); err != nil {
			return err
		}
	}
}
