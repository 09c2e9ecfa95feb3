package sqlite

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// alwaysInline, as inlineBytes, keeps every payload in its row.
const alwaysInline = 1 << 40

// fileVariants vary the size thresholds and the Sync mode of a file.
var fileVariants = []struct {
	name string
	o    Options
}{
	{"segments", Options{}},
	{"segments,each", Options{Sync: SyncEach}},
	{"segments,inline=16K", Options{inlineBytes: 16384}},
	{"segments,fsync=1M", Options{partBytes: 1 << 20}},
	{"segments,fsync=32M", Options{partBytes: checkpointBytes}},
	{"segments,checkpoint=8M", Options{checkpointBytes: 8 << 20}},
	{"segments,checkpoint=128M", Options{checkpointBytes: 128 << 20}},
	{"rows", Options{inlineBytes: alwaysInline}},
}

// BenchmarkFileVariants inserts messages of mixed sizes (size=mean65k) or of 1 kB into a file, and then checkpoints.
// One operation is one message. Run it with about -benchtime=3000x -count=5, on a quiet machine.
func BenchmarkFileVariants(b *testing.B) {
	for _, v := range fileVariants {
		for _, w := range []workload{{32, 0}, {1, 0}, {32, 1000}, {1, 1000}} {
			b.Run(v.name+"/"+w.String(), func(b *testing.B) {
				d, err := v.o.Open(b.Context(), filepath.Join(b.TempDir(), "archive.db"))
				if err != nil {
					b.Fatal(err)
				}
				w.run(b, d)
			})
		}
	}
}

// A workload is the number of messages per batch, and their size in bytes. Size 0 is the mix of the project's
// benchmark: 25 % of 10 kB, 50 % of 50 kB and 25 % of 150 kB.
type workload struct{ batch, size int }

func (w workload) String() string {
	if w.size == 0 {
		return fmt.Sprintf("size=mean65k/batch=%d", w.batch)
	}
	return fmt.Sprintf("size=%d/batch=%d", w.size, w.batch)
}

// rows returns n rows with distinct keys. They share 64 payloads.
func (w workload) rows(n int) []archive.Row {
	sizes := []int{10_000, 50_000, 150_000, 50_000}
	templates := make([]archive.Row, 64)
	for i := range templates {
		size := sizes[i%len(sizes)]
		if w.size > 0 {
			size = w.size
		}
		templates[i] = archivetest.Numbered(uint64(i), 0, size)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(templates[i].Message.Payload)
	}
	random := rand.New(rand.NewPCG(1, 2))
	rows := make([]archive.Row, n)
	for i := range rows {
		rows[i] = templates[i%len(templates)]
		rows[i].Key.Timestamp = int64(i)
		for at := 0; at < len(rows[i].Key.Hash); at += 8 {
			binary.BigEndian.PutUint64(rows[i].Key.Hash[at:], random.Uint64())
		}
	}
	return rows
}

func (w workload) run(b *testing.B, d *Database) {
	rows := w.rows(b.N)
	var payload int64
	for _, r := range rows {
		payload += int64(len(r.Message.GetPayload()))
	}
	ctx := context.WithoutCancel(b.Context()) // as package archive does
	syscall.Sync()
	wrote, used := bytesWritten(b), cpuTime(b)
	b.ReportAllocs()
	b.ResetTimer()
	for rest := rows; len(rest) > 0; rest = rest[min(w.batch, len(rest)):] {
		if _, err := d.Insert(ctx, rest[:min(w.batch, len(rest))]); err != nil {
			b.Fatal(err)
		}
	}
	if err := d.Checkpoint(ctx); err != nil {
		b.Fatal(err)
	}
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "msg/s")
	b.ReportMetric(float64((cpuTime(b)-used).Nanoseconds())/1e3/float64(b.N), "cpu-µs/msg")
	b.ReportMetric(float64(bytesWritten(b)-wrote)/float64(payload), "written/payload")
	if err := d.Close(); err != nil {
		b.Fatal(err)
	}
}

// cpuTime returns the CPU time of the process, kernel included.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// bytesWritten returns how many bytes the process has caused to be written to disks, or 0 without /proc/self/io.
func bytesWritten(b *testing.B) (n int64) {
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return 0
	}
	_, line, _ := strings.Cut(string(text), "\nwrite_bytes: ")
	if _, err := fmt.Sscan(line, &n); err != nil {
		b.Fatal(err)
	}
	return n
}
