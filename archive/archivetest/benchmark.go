package archivetest

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/zeebo/blake3"

	"github.com/msgpath/msgpath/archive"
)

// Benchmark measures inserts in batches of 1 and 32. The payloads follow the project's benchmark workload: 25 % have
// 10 kB, 50 % have 50 kB and 25 % have 150 kB. One operation is one message. The database grows by 65 kB per
// message, so limit the run, for example with -benchtime=2000x.
func Benchmark(b *testing.B, open func(b *testing.B) archive.Backend) {
	for _, batchSize := range []int{1, 32} {
		b.Run(fmt.Sprintf("batch=%d", batchSize), func(b *testing.B) {
			backend := open(b)
			payloadSizes := []int{10_000, 50_000, 150_000, 50_000}
			templates := make([]archive.Row, len(payloadSizes))
			for i := range templates {
				templates[i] = Numbered(uint64(i), int64(i), payloadSizes[i])
			}
			batch := make([]archive.Row, 0, batchSize)
			b.ReportAllocs()
			b.SetBytes(65_000)
			b.ResetTimer()
			for i := 0; i < b.N; i += len(batch) {
				batch = batch[:0]
				for j := i; j < min(i+batchSize, b.N); j++ {
					batch = append(batch, withUniqueKey(templates[j%len(templates)], j))
				}
				mustInsert(b, backend, batch...)
			}
		})
	}
}

// withUniqueKey returns row with a key derived from n. It does not hash the payload, which would distort the timing.
func withUniqueKey(row archive.Row, n int) archive.Row {
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], uint64(n))
	row.Key.Timestamp = 1_700_000_000_000_000_000 + int64(n)
	row.Key.Hash = blake3.Sum256(number[:])
	return row
}
