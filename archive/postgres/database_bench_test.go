package postgres_test

import (
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// These timings exclude fsync, which the test server turns off.
func BenchmarkDatabase(b *testing.B) {
	archivetest.Benchmark(b, func(b *testing.B) archive.Backend { return open(b, postgrestest.Database(b)) })
}
