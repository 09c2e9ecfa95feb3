package stored

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/message"
)

func (d database) join(t *testing.T, hash message.Algorithm) error {
	b, err := postgres.Open(t.Context(), string(d))
	if err != nil {
		return err
	}
	defer func() { must(t, b.Close()) }()
	return b.Join(t.Context(), hash, archive.Retention{})
}

// The hash of an archive of any release is recorded, and outlasts its messages.
func TestHashIsKept(t *testing.T) {
	eachDatabase(t, []string{postgres2, postgres3, postgres4}, func(t *testing.T, fixture string, d database) {
		if fixture != postgres4 {
			must(t, d.join(t, message.Blake3))
		}
		d.exec(t, "DELETE FROM messages")
		d.requireRefused(t, "--hash blake3", func() error { return d.join(t, message.WakuSHA256) })
	})
}

// Version 4 only adds tables. So version 3 is read as it is, and its nodes go on after the migration.
func TestRollingUpgrade(t *testing.T) {
	eachDatabase(t, []string{postgres3}, func(t *testing.T, _ string, d database) {
		before := d.snapshot(t)
		reader, err := d.open(t.Context(), true)
		must(t, err)
		must(t, checkSize(t.Context(), reader, fixtureMessages))
		must(t, reader.Close())
		if d.snapshot(t) != before {
			t.Error("a read-only open changed the database")
		}

		db := d.connect(t)
		defer db.Close()
		old, err := db.Begin() // the migration must not wait for it
		must(t, err)
		insert, err := old.Prepare(`INSERT INTO messages (timestamp, hash, stamped, size, checksum, topic, content_topic, payload)
			VALUES (0, $1, FALSE, 0, 0, '', '', '')`)
		must(t, err)
		for i := range uint64(2) {
			hash := archivetest.Numbered(i, 0, 8).Key.Hash
			_, err = insert.Exec(hash[:])
			must(t, err)
			must(t, d.join(t, message.Blake3))
		}
		must(t, old.Commit())
	})
}

// A node whose role does not own the tables cannot migrate them, and works once the owner has.
func TestNewTablesKeepGrants(t *testing.T) {
	eachDatabase(t, []string{postgres3}, func(t *testing.T, _ string, d database) {
		id := strings.ToLower(rand.Text())
		d.exec(t, strings.ReplaceAll(`CREATE ROLE owner_ID; CREATE ROLE node_ID; CREATE ROLE dump_ID;
			REVOKE CREATE ON SCHEMA public FROM PUBLIC; GRANT CREATE ON SCHEMA public TO owner_ID;
			ALTER TABLE messages OWNER TO owner_ID; ALTER TABLE messages_size OWNER TO owner_ID; ALTER TABLE messages_version OWNER TO owner_ID;
			GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO node_ID;
			GRANT SELECT ON ALL TABLES IN SCHEMA public TO dump_ID`, "ID", id))
		as := func(role string) database { return d + database("&role="+url.QueryEscape(role+"_"+id)) }
		d.requireRefused(t, "the role that owns the tables", func() error { return as("node").join(t, message.Blake3) })
		must(t, as("owner").openAndClose(t.Context(), false))
		must(t, as("node").join(t, message.Blake3))
		must(t, as("owner").join(t, message.Blake3))
		as("dump").dump(t)
	})
}
