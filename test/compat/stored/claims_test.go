package stored

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/message"
)

// join opens d and calls Join, as a node does when it starts.
func (d database) join(t *testing.T, hash message.Algorithm) error {
	b, err := postgres.Open(t.Context(), string(d))
	if err != nil {
		return err
	}
	defer func() { must(t, b.Close()) }()
	return b.Join(t.Context(), hash, archive.Retention{})
}

// After an upgrade, an archive records its hash algorithm, and refuses another even when it has no messages left.
func TestHashAlgorithmIsRecorded(t *testing.T) {
	eachDatabase(t, []string{postgres2, postgres3, postgres4}, func(t *testing.T, fixture string, d database) {
		if fixture == postgres4 { // this fixture already records its algorithm
			must(t, d.openAndClose(t.Context(), false))
		} else {
			must(t, d.join(t, message.Blake3))
		}
		d.exec(t, "DELETE FROM messages")
		d.requireRefused(t, "--hash blake3", func() error { return d.join(t, message.WakuSHA256) })
	})
}

// Schema versions after 3 only add tables and an index. So a version 3 archive is readable without a migration, and
// old nodes can keep writing during and after the migration.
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
		const insert = `INSERT INTO messages (timestamp, hash, stamped, size, checksum, topic, content_topic, payload)
			VALUES (0, sha256($1), FALSE, 0, 0, '', '', '')`
		old, err := db.Begin() // the index build waits for this transaction, so it overlaps the inserts below
		must(t, err)
		_, err = old.Exec(insert, []byte("before"))
		must(t, err)
		joined := make(chan error, 1)
		go func() { joined <- d.join(t, message.Blake3) }()
		for waits := false; !waits && len(joined) == 0; {
			must(t, db.QueryRow(`SELECT EXISTS (SELECT FROM pg_stat_activity
				WHERE datname = current_database() AND wait_event_type = 'Lock')`).Scan(&waits))
		}
		_, err = db.Exec(insert, []byte("meanwhile"))
		must(t, err)
		must(t, old.Commit())
		must(t, <-joined)
		_, err = db.Exec(insert, []byte("after"))
		must(t, err)
	})
}

// A node whose role does not own the tables cannot migrate them, but works after the owner has migrated them.
func TestNewTablesKeepGrants(t *testing.T) {
	eachDatabase(t, []string{postgres3}, func(t *testing.T, _ string, d database) {
		id := strings.ToLower(rand.Text())
		d.exec(t, strings.ReplaceAll(`CREATE ROLE owner_ID; CREATE ROLE node_ID; CREATE ROLE dump_ID;
			REVOKE CREATE ON SCHEMA public FROM PUBLIC; GRANT CREATE ON SCHEMA public TO owner_ID;
			ALTER TABLE messages OWNER TO owner_ID; ALTER TABLE messages_size OWNER TO owner_ID; ALTER TABLE messages_version OWNER TO owner_ID;
			GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO node_ID;
			GRANT SELECT ON ALL TABLES IN SCHEMA public TO dump_ID`, "ID", id))
		asRole := func(role string) database { return d + database("&role="+url.QueryEscape(role+"_"+id)) }
		d.requireRefused(t, "the role that owns the tables",
			func() error { return asRole("node").join(t, message.Blake3) })
		must(t, asRole("owner").openAndClose(t.Context(), false))
		must(t, asRole("node").join(t, message.Blake3))
		must(t, asRole("owner").join(t, message.Blake3))
		asRole("dump").dump(t)
	})
}
