package sqlite

import (
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/zeebo/blake3"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil"
)

// growthVariants are partition sizes of the hash index, in rows.
var growthVariants = []struct {
	name      string
	partition int64
}{{"one index", 1 << 40}, {"partition=64k", 65536}, {"partition=32k", partitionRows}, {"partition=4k", 4096}}

// BenchmarkGrowth inserts messages of 1 kB, in batches of 32, into one file per variant. It times the last 10,000
// inserts, plus a checkpoint, as each file reaches 10,000, 100,000 and a million rows. Run it with -benchtime=1x; it
// takes minutes, and 2 GB per variant.
func BenchmarkGrowth(b *testing.B) {
	testutil.Slow(b)
	files := make([]growingFile, len(growthVariants))
	for i, v := range growthVariants {
		d, err := Options{partitionRows: v.partition}.Open(b.Context(), filepath.Join(b.TempDir(), "archive.db"))
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		files[i] = growingFile{Database: d, template: archivetest.Numbered(1, 0, 1000)}
	}
	for _, total := range []int{10_000, 100_000, 1_000_000} {
		for i := range files {
			files[i].fill(b, total-10_000)
		}
		for i, v := range growthVariants {
			b.Run(fmt.Sprintf("rows=%d/%s", total, v.name), func(b *testing.B) { files[i].measure(b, total) })
		}
	}
}

// growingFile is an archive that is filled with rows of rising timestamps.
type growingFile struct {
	*Database
	template archive.Row
	n        int
}

func (g *growingFile) fill(b *testing.B, end int) {
	ctx, rows := context.WithoutCancel(b.Context()), make([]archive.Row, 0, 32)
	for g.n < end {
		rows = rows[:0]
		for ; len(rows) < cap(rows) && g.n < end; g.n++ {
			rows = append(rows, g.template)
			row := &rows[len(rows)-1]
			var number [8]byte
			binary.BigEndian.PutUint64(number[:], uint64(g.n))
			row.Key.Timestamp, row.Key.Hash = int64(g.n), blake3.Sum256(number[:])
		}
		if _, err := g.Insert(ctx, rows); err != nil {
			b.Fatal(err)
		}
	}
	if err := g.Checkpoint(ctx); err != nil {
		b.Fatal(err)
	}
}

func (g *growingFile) measure(b *testing.B, end int) {
	wrote, used, start := bytesWritten(b), cpuTime(b), time.Now()
	inserted := end - g.n
	if inserted == 0 {
		b.Skip("run it with -benchtime=1x")
	}
	g.fill(b, end)
	per := float64(inserted)
	b.ReportMetric(float64(time.Since(start).Nanoseconds())/1e3/per, "µs/msg")
	b.ReportMetric(float64((cpuTime(b)-used).Nanoseconds())/1e3/per, "cpu-µs/msg")
	b.ReportMetric(float64(bytesWritten(b)-wrote)/per, "written/msg")
	const gets = 1000
	start = time.Now()
	for i := range gets {
		var number [8]byte
		binary.BigEndian.PutUint64(number[:], uint64(i*7919%end))
		if _, err := archive.Get(b.Context(), g, blake3.Sum256(number[:])); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(time.Since(start).Nanoseconds())/1e3/gets, "µs/get")
}
