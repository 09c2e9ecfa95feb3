package stored

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// skippedSchemas have no fixture: each was released together with a later schema version, so no release wrote it.
var skippedSchemas = []string{"delivery-2.db", "delivery-2.sql", "delivery-3.sql", "delivery-5.sql", "delivery-6.sql"}

// This test relies on package compat to check that migrations.sha256 lists every migration.
func TestEverySchemaHasAFixture(t *testing.T) {
	for line := range strings.Lines(string(readFile(t, "testdata/migrations.sha256"))) {
		_, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		dirs := strings.Split(name, "/")
		version, _, _ := strings.Cut(strings.TrimLeft(path.Base(name), "0"), "_")
		want := dirs[0] + "-" + version + map[string]string{"sqlite": ".db", "postgres": ".sql"}[dirs[1]]
		if !slices.ContainsFunc(slices.Concat(archives, deliveryFixtures, skippedSchemas),
			func(fixture string) bool { return path.Base(fixture) == want }) {
			t.Errorf("%s has no fixture %s: see testdata/README.md", name, want)
		}
	}
}
