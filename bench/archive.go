package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
)

// Disk names an archive in an SQLite file that is made for each run, in a temporary folder,
// and removed after it.
const Disk = "disk"

// prepareArchive returns the name of the archive that one run may use, and a function that removes the
// archive's files afterwards. It returns an error if one of these files exists already.
func (o Options) prepareArchive() (name string, cleanUp func() error, err error) {
	if o.Archive == Disk {
		folder, err := os.MkdirTemp("", "msgpath-bench-*")
		return "sqlite:" + folder + "/archive.db", func() error { return os.RemoveAll(folder) }, err
	}
	file, hasFile := o.archiveFile()
	if !hasFile {
		return o.Archive, func() error { return nil }, nil
	}
	files := []string{file, file + "-wal", file + "-shm", file + "-journal", file + ".lock", sqlite.PayloadDir(file)}
	for _, f := range files {
		if _, err := os.Lstat(f); err == nil {
			return "", nil, fmt.Errorf("bench: archive file %s exists: each run creates and removes it, so name another", f)
		}
	}
	return "sqlite:" + file, func() (err error) {
		for _, f := range files {
			err = errors.Join(err, os.RemoveAll(f))
		}
		return err
	}, nil
}

// archiveFile returns the FILE of an archive "sqlite:FILE".
func (o Options) archiveFile() (file string, hasFile bool) {
	file, _ = node.ArchiveFile(o.Archive) // Validate reports its error
	return file, file != ""
}

// Discard names an archive that keeps only the key (timestamp and hash) of each message. The node does the same work
// on each message.Envelope as with any other archive, but writes to no database.
const Discard = "discard"

// discard is the backend of [Discard]. Package archive closes it when nothing uses it any
// more.
type discard struct {
	mu   sync.Mutex
	keys map[message.Hash]message.Key
}

func openDiscard(context.Context) (archive.Backend, error) {
	return &discard{keys: make(map[message.Hash]message.Key)}, nil
}

func (d *discard) Insert(_ context.Context, rows []archive.Row) ([]bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	isNew := make([]bool, len(rows))
	for i := range rows {
		_, known := d.keys[rows[i].Key.Hash]
		isNew[i] = !known
		d.keys[rows[i].Key.Hash] = rows[i].Key
	}
	return isNew, nil
}

// Select returns rows that have only a key. It finds nothing if s asks for data, and ignores the topics in s.
func (d *discard) Select(_ context.Context, s archive.Selection) (found []archive.Row, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.Data {
		return nil, nil
	}
	for _, k := range slices.SortedFunc(maps.Values(d.keys), message.Key.Compare) {
		if (s.After == nil || k.Compare(*s.After) > 0) && (s.Before == nil || k.Compare(*s.Before) < 0) {
			found = append(found, archive.Row{Key: k})
		}
	}
	if s.Descending {
		slices.Reverse(found)
	}
	return found[:min(s.Limit, len(found))], nil
}

func (d *discard) Delete(_ context.Context, keys []message.Key) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range keys {
		delete(d.keys, k.Hash)
	}
	return nil
}

func (d *discard) Size(context.Context) (archive.Size, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return archive.Size{Messages: int64(len(d.keys))}, nil
}

func (d *discard) Close() error                                    { return nil }
func (d *discard) Fsync(context.Context) error                     { return nil }
func (d *discard) Checkpoint(context.Context) error                { return nil }
func (d *discard) Ready() error                                    { return nil }
func (d *discard) Check(context.Context) ([]string, error)         { return nil, nil }
func (d *discard) Recount(context.Context) error                   { return nil }
func (d *discard) Shared() bool                                    { return false }
func (d *discard) MayPrune(context.Context) (time.Duration, error) { return 0, nil }

func (d *discard) Join(context.Context, message.Algorithm, archive.Retention) error { return nil }
