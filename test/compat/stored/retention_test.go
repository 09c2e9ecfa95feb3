package stored

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
)

// countedBytes returns the total size of the messages as recorded in d. It does not deduct the allowance, which is
// the growth that a migration caused.
func (d database) countedBytes(t *testing.T) int64 {
	t.Helper()
	sum := d.query(t, d.dialect("SELECT sum(bytes) FROM segments", "SELECT sum(bytes)::bigint FROM messages_size WHERE shard >= 0"))
	bytes, err := strconv.ParseInt(strings.TrimSpace(sum), 10, 64)
	must(t, err)
	return bytes
}

// An archive that an earlier release filled exactly to its size limit loses no message on upgrade or later restarts.
func TestUpgradePrunesNothingFromFullArchive(t *testing.T) {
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
		if fixture == sqlite7 { // this fixture has an allowance from its migration from version 4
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
