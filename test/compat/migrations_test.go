package compat

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// Matching this pattern reads most directories of the checkout. The check is not in package stored, because there it
// would keep go test from reusing cached results.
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
		err = errors.Join(err, fmt.Errorf("%s is new: add it to stored/testdata/migrations.sha256", name))
	}
	return err
}

func TestReleasedMigrationsAreUnchanged(t *testing.T) {
	manifest, err := os.ReadFile("stored/testdata/migrations.sha256")
	if err != nil {
		t.Fatal(err)
	}
	if err := checkMigrations(os.DirFS(root), string(manifest)); err != nil {
		t.Error(err)
	}
}

func TestMigrationCheckCanFail(t *testing.T) {
	const first, second = "a/sqlite/migrations/00001_a.sql", "a/sqlite/migrations/00002_b.sql"
	released := &fstest.MapFile{Data: []byte("CREATE TABLE a (x);")}
	manifest := fmt.Sprintf("%x  %s\n", sha256.Sum256(released.Data), first)
	if err := checkMigrations(fstest.MapFS{first: released}, manifest); err != nil {
		t.Error(err)
	}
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
