package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestArchiveFile(t *testing.T) {
	for name, want := range map[string]string{
		"sqlite:store.sqlite3":      "store.sqlite3",
		"sqlite:/data/a.db":         "/data/a.db",
		"sqlite://store.sqlite3":    "store.sqlite3",
		"sqlite://./data/a.db":      "./data/a.db",
		"sqlite:///data/a.db":       "/data/a.db",
		"sqlite://:memory:":         "",
		"postgres://user@host/name": "",
	} {
		if got, err := ArchiveFile(name); got != want || err != nil {
			t.Errorf("%s is the file %q, %v, want %q", name, got, err, want)
		}
	}
	if _, err := ArchiveFile("sqlite://"); err == nil {
		t.Error("a name without a path was accepted")
	}
}

// Earlier releases read sqlite://PATH as /PATH. An archive that exists at that path stays in use.
func TestArchiveAtItsFormerPath(t *testing.T) {
	absolute := filepath.Join(t.TempDir(), "store.sqlite3")
	relative := strings.TrimPrefix(absolute, "/")
	t.Chdir(t.TempDir())
	if err := os.MkdirAll(filepath.Dir(relative), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, file string
		warns      bool
	}{
		{"sqlite://" + relative, relative, false},
		{"sqlite://" + absolute, absolute, false}, // creates the file at the absolute path
		{"sqlite://" + relative, absolute, true},
	} {
		var log strings.Builder
		open, err := parseArchive(Options{Archive: c.name, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		backend, err := open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(c.file + "-wal"); err != nil {
			t.Errorf("%s is not open: %v", c.file, err)
		}
		if file, _ := ArchiveFile(c.name); file != c.file || strings.Contains(log.String(), "WARN") != c.warns {
			t.Errorf("%s is %s and logs %q, want %s and a warning: %v", c.name, file, &log, c.file, c.warns)
		}
		if err := backend.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
