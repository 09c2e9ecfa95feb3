package stored

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
)

// countedBytes returns the sum of the messages' sizes as d has recorded it, without the allowance of a migration.
func (d database) countedBytes(t *testing.T) int64 {
	t.Helper()
	sum := d.query(t, d.dialect("SELECT sum(bytes) FROM segments", "SELECT sum(bytes)::bigint FROM messages_size WHERE shard >= 0"))
	bytes, err := strconv.ParseInt(strings.TrimSpace(sum), 10, 64)
	must(t, err)
	return bytes
}

// An archive that its release has filled to the last byte of its limit loses nothing at any start.
func TestFullArchivesStayWhole(t *testing.T) {
	eachDatabase(t, archives, func(t *testing.T, fixture string, d database) {
		start := func(limit int64) (messages int64) {
			b, err := d.open(t.Context(), false)
			must(t, err)
			a, err := archive.New(b, archive.Options{Retention: archive.Retention{Bytes: limit}})
			must(t, err)
			must(t, a.Prune(t.Context()))
			size, err := b.Size(t.Context())
			must(t, errors.Join(err, b.Close()))
			return size.Messages
		}
		full := d.countedBytes(t)
		if fixture == sqlite7 { // it has the allowance of version 4
			full -= fixtureMessages * archive.RowBytes
		}
		for i := range 3 {
			if kept := start(full); kept != fixtureMessages {
				t.Fatalf("start %d keeps %d of %d messages", i+1, kept, fixtureMessages)
			}
		}
		if kept := start(full - 1); kept != fixtureMessages-1 {
			t.Errorf("with one byte less %d of %d messages are kept, want all but one", kept, fixtureMessages)
		}
	})
}
