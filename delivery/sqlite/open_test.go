package sqlite

import (
	"net/url"
	"path/filepath"
	"testing"
)

// SQLite reads the text between "file://" and the next slash as a host name.
func TestDataSourceHasNoHost(t *testing.T) {
	for path, want := range map[string]string{"C:/app/x.db": "/C:/app/x.db", "//server/share/x.db": "//server/share/x.db", "/app/x?.db": "/app/x?.db"} {
		if u, err := url.Parse(dataSource(path)); err != nil || u.Host != "" || u.Path != want {
			t.Errorf("%s is opened as %v, want the path %s; %v", path, u, want, err)
		}
	}
}

func TestOpenSetsFullFsync(t *testing.T) {
	db, err := Open(filepath.Join(t.TempDir(), "app.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var full bool
	if err := db.QueryRow("PRAGMA fullfsync").Scan(&full); err != nil || !full {
		t.Errorf("fullfsync is %v, %v", full, err)
	}
}
