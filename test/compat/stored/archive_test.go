package stored

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/archive/sqlite"
)

// Archive fixtures in testdata, named by database and schema version.
const (
	sqlite4, postgres2 = "c9d9362/archive-4.db", "c9d9362/archive-2.sql"
	sqlite5, postgres3 = "a993f02/archive-5.db", "a993f02/archive-3.sql"
	postgres4          = "postgres-4/archive-4.sql"
	sqlite6, postgres5 = "topics/archive-6.db", "topics/archive-5.sql"
	sqlite7            = "allowances/archive-7.db"

	fixtureMessages = 20
)

var (
	oldArchives = []string{sqlite4, postgres2} // cannot be read without a migration
	archives    = []string{sqlite4, postgres2, sqlite5, postgres3, postgres4, sqlite6, postgres5, sqlite7}
)

func (d database) open(ctx context.Context, readOnly bool) (archive.Backend, error) {
	if d.isPostgres() {
		return postgres.Options{ReadOnly: readOnly}.Open(ctx, string(d))
	}
	return sqlite.Options{ReadOnly: readOnly}.Open(ctx, string(d))
}

func (d database) openAndClose(ctx context.Context, readOnly bool) error {
	b, err := d.open(ctx, readOnly)
	if err != nil {
		return err
	}
	return b.Close()
}

// backend opens d until the test ends.
func (d database) backend(t *testing.T) archive.Backend {
	t.Helper()
	b, err := d.open(t.Context(), false)
	must(t, err)
	t.Cleanup(func() { must(t, b.Close()) })
	return b
}

func (d database) versionTable() string { return d.dialect("goose_db_version", "messages_version") }

// checkAnswers opens d and compares its query results with those of the release that wrote the fixture.
func checkAnswers(ctx context.Context, fixture string, d database) error {
	return checkAnswersInMode(ctx, fixture, d, false)
}

func checkAnswersInMode(ctx context.Context, fixture string, d database, readOnly bool) (err error) {
	answers, err := os.ReadFile(filepath.Join("testdata", filepath.Dir(fixture), "answers.jsonl"))
	if err != nil {
		return err
	}
	b, err := d.open(ctx, readOnly)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	a, err := archive.New(b, archive.Options{})
	if err != nil {
		return err
	}
	for line := range bytes.Lines(answers) {
		var want struct {
			Query archive.Query
			Lines []string
		}
		if err := json.Unmarshal(line, &want); err != nil {
			return err
		}
		var got []string
		for page, err := range a.Pages(ctx, want.Query) {
			if err != nil {
				return err
			}
			for _, r := range page.Rows {
				wire, err := proto.Marshal(r.Message)
				if err != nil {
					return err
				}
				got = append(got, fmt.Sprintf("%d %s %s %.8x", r.Key.Timestamp, r.Key.Hash, r.Topic, sha256.Sum256(wire)))
			}
			got = append(got, fmt.Sprintf("cursor %x", page.Cursor))
		}
		if !slices.Equal(got, want.Lines) {
			return fmt.Errorf("query %+v returns\n%s\nthe release returned\n%s", want.Query, strings.Join(got, "\n"), strings.Join(want.Lines, "\n"))
		}
	}
	return checkSize(ctx, b, fixtureMessages)
}

// checkSize checks that b holds the given number of messages, all intact, and that b.Size is the sum of their sizes.
// b.Size may be lower by an allowance: the archive.RowBytes per message that a migration of one of oldArchives added.
func checkSize(ctx context.Context, b archive.Backend, messages int) error {
	rows, err := b.Select(ctx, archive.Selection{Data: true, Sizes: true, Limit: messages + 1})
	if err != nil {
		return err
	}
	want := archive.Size{Messages: int64(messages)}
	for _, r := range rows {
		if r.Damaged || r.Size != archive.SizeOf(r.Topic, r.Message) {
			return fmt.Errorf("message %s: damaged %v, size %d", r.Key.Hash, r.Damaged, r.Size)
		}
		want.Bytes += r.Size
	}
	got, err := b.Size(ctx)
	allowance := want.Bytes - got.Bytes
	plausible := allowance >= 0 && allowance <= archive.RowBytes*int64(max(messages, fixtureMessages))
	if err == nil && (!plausible || got.Messages != want.Messages || len(rows) != messages) {
		err = fmt.Errorf("%d rows and size %+v, want %+v", len(rows), got, want)
	}
	return err
}

func TestReleasedArchivesWork(t *testing.T) {
	eachDatabase(t, archives, func(t *testing.T, fixture string, d database) {
		ctx := t.Context()
		must(t, checkAnswers(ctx, fixture, d))

		fresh := emptyLike(t, fixture)
		must(t, fresh.openAndClose(ctx, false))
		history := "SELECT version_id FROM " + d.versionTable() + " ORDER BY id"
		if got, want := d.schema(t)+d.query(t, history), fresh.schema(t)+fresh.query(t, history); got != want {
			t.Errorf("schema:\n%s\nof a new archive:\n%s", got, want)
		}

		b := d.backend(t)
		rows, err := b.Select(ctx, archive.Selection{Data: true, Limit: 1})
		must(t, err)
		inserted, err := b.Insert(ctx, append(rows, archivetest.Numbered(1, 1_700_000_100e9, 5000)))
		must(t, err)
		if !slices.Equal(inserted, []bool{false, true}) {
			t.Errorf("inserted a stored and a new message: %v", inserted)
		}
		must(t, checkSize(ctx, b, fixtureMessages+1))

		a, err := archive.New(b, archive.Options{Retention: archive.Retention{Count: 1}})
		must(t, err)
		must(t, a.Prune(ctx))
		must(t, checkSize(ctx, b, 1))
		last, err := b.Select(ctx, archive.Selection{Sizes: true, Limit: 1})
		must(t, err)
		if counted := d.countedBytes(t); counted != last[0].Size {
			t.Errorf("%d bytes are counted for one message of %d", counted, last[0].Size)
		}
		if !d.isPostgres() {
			if left, err := os.ReadDir(sqlite.PayloadDir(string(d))); err != nil || len(left) != 1 {
				t.Errorf("segments after retention: %v, %v, want only the last", left, err)
			}
		}
	})
}

func TestArchiveCheckCanFail(t *testing.T) {
	for _, change := range []string{
		"DELETE FROM messages WHERE timestamp = -1",
		"UPDATE messages SET rate_limit_proof = NULL WHERE length(rate_limit_proof) = 0",
	} {
		d := copyFixture(t, sqlite4)
		d.exec(t, change)
		if err := checkAnswers(t.Context(), sqlite4, d); err == nil || !strings.Contains(err.Error(), "the release returned") {
			t.Errorf("%s: error %v, want different answers", change, err)
		}
	}
}

func TestNewerArchiveIsRefused(t *testing.T) {
	eachDatabase(t, []string{sqlite5, postgres3}, func(t *testing.T, fixture string, d database) {
		refused := func(d database) {
			t.Helper()
			for _, readOnly := range []bool{false, true} {
				d.requireRefused(t, "use the newer release", func() error { return d.openAndClose(t.Context(), readOnly) })
			}
		}
		db := d.connect(t)
		_, err := db.Exec("INSERT INTO " + d.versionTable() + " (version_id, is_applied) VALUES (99, TRUE)")
		must(t, err)
		if !d.isPostgres() { // a killed node may leave the new version only in the WAL
			killed := copyFixture(t, fixture)
			must(t, os.WriteFile(string(killed)+"-wal", readFile(t, string(d)+"-wal"), 0o600))
			refused(killed)
		}
		must(t, db.Close())
		refused(d)
		if !d.isPostgres() {
			d.exec(t, "PRAGMA journal_mode = DELETE")
			refused(d)
		}
	})
}
