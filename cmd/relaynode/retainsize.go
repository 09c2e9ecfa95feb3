package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/node"
)

var errMissingUnit = errors.New("would delete most of the archive")

// checkRetainSize warns if --retain-size is below 1 MiB and has no unit, since the user probably forgot the unit. If
// the limit would delete more than half of the archive, it returns an error that wraps errMissingUnit instead. It does
// not return that error for an archive that a node has already kept within the same limit.
func (f flags) checkRetainSize(ctx context.Context, o node.Options, logger *slog.Logger) error {
	limit := o.Retention.Bytes
	if limit == 0 || limit >= 1<<20 || strings.HasSuffix(f.RetainSize, "B") {
		return nil
	}
	remedy := fmt.Sprintf("add a unit, as in %[1]dMiB or %[1]dGiB, or write %[1]dB if you mean bytes", limit)
	backend, err := openPersistentArchive(ctx, o.Archive, logger)
	if err != nil {
		return err
	}
	if backend != nil {
		wouldDeleteMost, err := holdsMoreThan(ctx, backend, 2*limit)
		if err = errors.Join(err, backend.Close()); err != nil {
			return err
		}
		if wouldDeleteMost {
			return fmt.Errorf("--retain-size: %d bytes %w: %s", limit, errMissingUnit, remedy)
		}
	}
	logger.Warn("--retain-size has no unit and means bytes, so the archive keeps almost nothing", "bytes", limit, "remedy", remedy)
	return nil
}

// openPersistentArchive opens the archive called name as a node would. It returns nil for an archive in memory.
func openPersistentArchive(ctx context.Context, name string, logger *slog.Logger) (archive.Backend, error) {
	if postgres.IsURL(name) {
		return postgres.Options{Logger: logger}.Open(ctx, name)
	}
	file, err := node.ArchiveFile(name)
	if err != nil || file == "" {
		return nil, err
	}
	return sqlite.Options{Exclusive: true, Logger: logger}.Open(ctx, file)
}

// holdsMoreThan reports whether the messages in b take more than limit bytes. The limit must be small, since it
// determines how many rows are read.
//
// Of the rows read, the archive.DefaultBatch largest are left out of the sum. Between its periodic prunes, a node makes
// room before it inserts a batch, so the archive of a stopped node can exceed the size limit by one batch.
func holdsMoreThan(ctx context.Context, b archive.Backend, limit int64) (bool, error) {
	maxRows := int(limit/archive.RowBytes) + 1 + archive.DefaultBatch
	rows, err := b.Select(ctx, archive.Selection{Sizes: true, Limit: maxRows})
	if err != nil || len(rows) <= archive.DefaultBatch {
		return false, err
	}
	sizes := make([]int64, len(rows))
	for i := range rows {
		sizes[i] = rows[i].Size
	}
	slices.Sort(sizes)
	var totalBytes int64
	for _, size := range sizes[:len(sizes)-archive.DefaultBatch] {
		totalBytes += size
	}
	return totalBytes > limit, nil
}
