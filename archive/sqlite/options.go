package sqlite

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/option"
	"github.com/msgpath/msgpath/internal/sqlitepage"
)

// Sync says when inserted messages are on the disk, where a loss of power cannot take
// them any more. It means nothing to a database in memory.
type Sync int

const (
	// SyncLater fsyncs in the background every Options.Interval, and at Close and Checkpoint.
	// A loss of power may take the messages inserted since; no row is left without its payload.
	SyncLater Sync = iota
	// SyncEach fsyncs payloads and rows before Insert returns.
	SyncEach
)

// String returns "later" or "each".
func (s Sync) String() string {
	if s == SyncEach {
		return "each"
	}
	return "later"
}

const (
	// InlineBytes is the size from which a payload goes to a segment, where it is written
	// once, or in memory not at all. A smaller payload is cheaper in its row.
	InlineBytes = 4096
	// PartBytes is how much payload is inserted before SyncLater fsyncs the last segment.
	// A disk lets writes wait while it synchronises. Work on other messages makes up for
	// many short waits, but not for a long one.
	PartBytes = 4 << 20

	// checkpointBytes is how much is inserted before a checkpoint. A loss of power may
	// cost as much, and Open then reads as much. With four times as much, inserts would
	// wait for the disk.
	checkpointBytes = 32 << 20
	// segmentBytes is the size from which a segment gets no more payloads.
	segmentBytes = 256 << 20
	// partitionRows is the number of rows in a partition of the index by hash. A look-up
	// by hash takes one step for each partition.
	partitionRows = 32768

	// logBytes is the length of the log from which inserts wait until all of it was moved into
	// the file.
	logBytes = 64 << 20

	pageBytes   = 4096             // of a file, SQLite's own size
	busyTimeout = 10 * time.Second // how long a connection waits for others
)

// DefaultInterval is the default of Options.Interval.
const DefaultInterval = time.Second

// Options say how a database keeps messages. The zero value holds the defaults.
type Options struct {
	Sync Sync

	// Interval is how long SyncLater leaves a message unsynced at most, and when a failed fsync
	// or checkpoint is repeated. 0: DefaultInterval.
	Interval time.Duration

	// RetainBytes is how much the archive is to keep, archive.Retention.Bytes. The segments and the
	// log of a small archive are small then, so that the files do not take much more. 0: no bound.
	RetainBytes int64

	// Pruned says that a retention by age or count deletes messages. The segments and the log are then
	// sized by what the archive holds at the moment, as RetainBytes sizes them by what it may hold.
	Pruned bool

	// Exclusive refuses a file that another process, or this one, has open with Exclusive.
	// A node sets it: two of them would share the messages between them. The lock is on
	// FILE.lock and ends with the process.
	Exclusive bool

	// ReadOnly opens a file that exists, and changes nothing: Insert and Delete fail. A node may use
	// the file meanwhile. If none does, an empty log stays beside the file. In a read-only directory
	// the file is read without locks, and Close returns an error if it has changed.
	ReadOnly bool

	Logger *slog.Logger // logs migrations, files moved aside, and failures of the disk and their end; nil: slog.Default()

	// Reopened is called after the file was opened again because an fsync had failed: rows that were
	// not on the disk are gone. It runs in the call that needed the file, before that goes on.
	Reopened func()

	// For benchmarks and tests of this package; 0: the constants above.
	inline, segment, checkpoint, fsync, partition, log int64

	pragmas []string // in place of the usual ones of the same names
}

// Validate reports what is wrong with o.
func (o Options) Validate() error {
	if o.Sync != SyncLater && o.Sync != SyncEach {
		return option.Errorf("sqlite: options", "Sync", "%d is neither SyncLater nor SyncEach", o.Sync)
	}
	if o.Interval < 0 {
		return option.Errorf("sqlite: options", "Interval", "%v is negative", o.Interval)
	}
	if o.RetainBytes < 0 {
		return option.Errorf("sqlite: options", "RetainBytes", "%d is negative", o.RetainBytes)
	}
	return nil
}

func (o Options) withDefaults() Options {
	o.Interval = cmp.Or(o.Interval, DefaultInterval)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Reopened == nil {
		o.Reopened = func() {}
	}
	o.inline = cmp.Or(o.inline, InlineBytes)
	o.segment = cmp.Or(o.segment, segmentBytes)
	o.checkpoint = cmp.Or(o.checkpoint, checkpointBytes)
	o.fsync = cmp.Or(o.fsync, PartBytes)
	o.partition = cmp.Or(o.partition, partitionRows)
	o.log = cmp.Or(o.log, logBytes)
	return o
}

// limits are the sizes in bytes that bound what the files take beyond their messages. See segmentBytes,
// logBytes and checkpointBytes.
type limits struct{ segment, log, checkpoint int64 }

// limits returns the limits of an archive whose messages have stored bytes.
func (o *Options) limits(stored int64) limits {
	size := int64(math.MaxInt64)
	if o.RetainBytes > 0 {
		size = max(o.RetainBytes, 16<<20)
	}
	if o.Pruned { // nobody has asked for a bound, so smaller limits are not worth their fsyncs
		size = min(size, max(stored, 128<<20))
	}
	part := size / 16 // a segment and the log together take an eighth at most, with what inserts add beside a checkpoint
	return limits{segment: min(o.segment, part), log: min(o.log, part/4), checkpoint: min(o.checkpoint, part/8)}
}

func (d *Database) limits() limits { return d.options.limits(d.stored.Load()) }

// connection returns the settings of a connection. The driver sets _busy_timeout (ms)
// first, since the change to WAL may find the file locked. SQLite checkpoints nothing by
// itself, see flush.
func (o Options) connection(name string, pragmas ...string) url.Values {
	settings := url.Values{"_txlock": {"immediate"}}
	if name == Memory {
		pragmas = append(pragmas, fmt.Sprintf("page_size(%d)", sqlitepage.MemoryBytes))
	} else {
		settings.Set("_busy_timeout", strconv.FormatInt(busyTimeout.Milliseconds(), 10))
		settings.Set("_journal_mode", "WAL")
		// The limit cuts the log off again that has grown beside a long reader.
		pragmas = append(pragmas, "wal_autocheckpoint(0)", fmt.Sprintf("journal_size_limit(%d)", 2*o.limits(0).log))
		// Without fullfsync, macOS leaves the data in the drive's cache. Other systems ignore it.
		pragmas = append(pragmas, "fullfsync(1)", "synchronous(NORMAL)")
		if o.Sync == SyncEach {
			pragmas[len(pragmas)-1] = "synchronous(FULL)"
		}
	}
	pragmaName := func(pragma string) string { before, _, _ := strings.Cut(pragma, "("); return before }
	pragmas = slices.DeleteFunc(pragmas, func(usual string) bool { // the driver sorts them
		return slices.ContainsFunc(o.pragmas, func(p string) bool { return pragmaName(p) == pragmaName(usual) })
	})
	settings["_pragma"] = append(pragmas, o.pragmas...)
	return settings
}
