package stored

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const migrationFiles = "*/*/migrations/*.sql"

// checkMigrations compares the module's migrations with a manifest in the format of sha256sum.
func checkMigrations(module fs.FS, manifest string) error {
	unlisted, err := fs.Glob(module, migrationFiles)
	if err == nil && len(unlisted) == 0 {
		err = errors.New("no migrations found")
	}
	for line := range strings.Lines(manifest) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		unlisted = slices.DeleteFunc(unlisted, func(other string) bool { return other == name })
		if text, readErr := fs.ReadFile(module, name); readErr != nil {
			err = errors.Join(err, fmt.Errorf("a released migration was removed: %w", readErr))
		} else if fmt.Sprintf("%x", sha256.Sum256(text)) != sum {
			err = errors.Join(err, fmt.Errorf("%s was edited after its release: restore it and add a new migration", name))
		}
	}
	for _, name := range unlisted {
		err = errors.Join(err, fmt.Errorf("%s is new: add it to testdata/migrations.sha256", name))
	}
	return err
}

func TestReleasedMigrationsAreUnchanged(t *testing.T) {
	must(t, checkMigrations(os.DirFS(root), string(readFile(t, "testdata/migrations.sha256"))))
}

func TestMigrationCheckCanFail(t *testing.T) {
	const first, second = "a/sqlite/migrations/00001_a.sql", "a/sqlite/migrations/00002_b.sql"
	released := &fstest.MapFile{Data: []byte("CREATE TABLE a (x);")}
	manifest := fmt.Sprintf("%x  %s\n", sha256.Sum256(released.Data), first)
	must(t, checkMigrations(fstest.MapFS{first: released}, manifest))
	for want, module := range map[string]fstest.MapFS{
		"was edited":    {first: {Data: []byte("CREATE TABLE a (x, y);")}},
		"was removed":   {second: released},
		"is new":        {first: released, second: released},
		"no migrations": {},
	} {
		if err := checkMigrations(module, manifest); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// passedThrough are versions that were released together with a later one, so that no release wrote them.
var passedThrough = []string{"delivery-2.db", "delivery-2.sql", "delivery-3.sql", "delivery-5.sql", "delivery-6.sql"}

func TestEverySchemaHasAFixture(t *testing.T) {
	names, err := fs.Glob(os.DirFS(root), migrationFiles)
	must(t, err)
	for _, name := range names {
		dirs := strings.Split(name, "/")
		version, _, _ := strings.Cut(strings.TrimLeft(path.Base(name), "0"), "_")
		want := dirs[0] + "-" + version + map[string]string{"sqlite": ".db", "postgres": ".sql"}[dirs[1]]
		if !slices.ContainsFunc(slices.Concat(archives, deliveries, passedThrough), func(fixture string) bool { return path.Base(fixture) == want }) {
			t.Errorf("%s has no fixture %s: see testdata/README.md", name, want)
		}
	}
}
