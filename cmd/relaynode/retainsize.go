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

// checkRetainSize warns of a small --retain-size without a unit, which was probably forgotten. The error wraps
// errMissingUnit if the limit would delete most of the archive. A node that has run with the limit passes.
func (f flags) checkRetainSize(ctx context.Context, o node.Options, logger *slog.Logger) error {
	limit := o.Retention.Bytes
	if limit == 0 || limit >= 1<<20 || strings.HasSuffix(f.RetainSize, "B") {
		return nil
	}
	remedy := fmt.Sprintf("add a unit, as in %[1]dMiB or %[1]dGiB, or write %[1]dB if you mean bytes", limit)
	backend, err := openStored(ctx, o.Archive, logger)
	if err != nil {
		return err
	}
	if backend != nil {
		exceeds, err := holdsMoreThan(ctx, backend, 2*limit)
		if err = errors.Join(err, backend.Close()); err != nil {
			return err
		}
		if exceeds {
			return fmt.Errorf("--retain-size: %d bytes %w: %s", limit, errMissingUnit, remedy)
		}
	}
	logger.Warn("--retain-size has no unit and means bytes, so the archive keeps almost nothing", "bytes", limit, "remedy", remedy)
	return nil
}

// openStored opens an archive as a node would. It returns nil for one in memory.
func openStored(ctx context.Context, name string, logger *slog.Logger) (archive.Backend, error) {
	if postgres.IsURL(name) {
		return postgres.Options{Logger: logger}.Open(ctx, name)
	}
	file, err := node.ArchiveFile(name)
	if err != nil || file == "" {
		return nil, err
	}
	return sqlite.Options{Exclusive: true, Logger: logger}.Open(ctx, file)
}

// holdsMoreThan reports whether the messages of an archive take more than a small number of bytes. It leaves out one
// batch of the largest: a node makes room before each insert, so it can stop with that much above its limit.
func holdsMoreThan(ctx context.Context, b archive.Backend, bytes int64) (bool, error) {
	enough := int(bytes/archive.RowBytes) + 1 + archive.DefaultBatch
	rows, err := b.Select(ctx, archive.Selection{Sizes: true, Limit: enough})
	if err != nil || len(rows) <= archive.DefaultBatch {
		return false, err
	}
	sizes := make([]int64, len(rows))
	for i := range rows {
		sizes[i] = rows[i].Size
	}
	slices.Sort(sizes)
	var held int64
	for _, size := range sizes[:len(sizes)-archive.DefaultBatch] {
		held += size
	}
	return held > bytes, nil
}
