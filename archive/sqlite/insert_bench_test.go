package sqlite_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
)

// BenchmarkInsert inserts messages of one size, in batches of 32, into archives in memory and on disk, and then
// checkpoints. As a baseline for the disk, "append" writes the same payloads to a plain file. One operation is one
// message: use about -benchtime=2000x.
func BenchmarkInsert(b *testing.B) {
	for _, size := range []int{1_000, 10_000, 50_000, 150_000} {
		for _, kind := range []struct {
			name string
			open func(b *testing.B) archive.Backend
		}{
			{"memory", func(*testing.B) archive.Backend { return archive.NewMemory() }},
			{"sqlite-memory", func(b *testing.B) archive.Backend { return open(b, sqlite.Memory) }},
			{"sqlite-file", func(b *testing.B) archive.Backend { return open(b, filepath.Join(b.TempDir(), "archive.db")) }},
		} {
			b.Run(fmt.Sprintf("payload=%d/%s", size, kind.name), func(b *testing.B) {
				backend, ctx := kind.open(b), context.WithoutCancel(b.Context()) // as package archive does
				inBatches(b, size, func(rows []archive.Row) error {
					_, err := backend.Insert(ctx, rows)
					return err
				})
				if c, ok := backend.(interface{ Checkpoint(context.Context) error }); ok {
					if err := c.Checkpoint(ctx); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		b.Run(fmt.Sprintf("payload=%d/append", size), func(b *testing.B) {
			file, err := os.Create(filepath.Join(b.TempDir(), "append"))
			if err != nil {
				b.Fatal(err)
			}
			defer file.Close()
			inBatches(b, size, func(rows []archive.Row) error {
				for _, row := range rows {
					if _, err := file.Write(row.Message.GetPayload()); err != nil {
						return err
					}
				}
				return nil
			})
			if err := file.Sync(); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// inBatches calls store with b.N messages that differ in their keys, 32 at a time.
func inBatches(b *testing.B, size int, store func([]archive.Row) error) {
	b.Helper()
	template := archivetest.Numbered(1, 0, size)
	b.SetBytes(int64(size))
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; {
		batch := make([]archive.Row, 0, 32)
		for ; len(batch) < cap(batch) && n < b.N; n++ {
			row := template
			row.Key.Timestamp = int64(n)
			binary.BigEndian.PutUint64(row.Key.Hash[:], uint64(n)*0x9e3779b97f4a7c15) // in no order, as hashes are
			batch = append(batch, row)
		}
		if err := store(batch); err != nil {
			b.Fatal(err)
		}
	}
}
