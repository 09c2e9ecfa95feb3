package pgserver_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(postgrestest.Main(m)) }

// connect returns a connection that ends with the test.
func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) }) // the server may have ended it
	return conn
}

func createTable(t *testing.T, url string) {
	t.Helper()
	if _, err := connect(t, url).Exec(t.Context(), "CREATE TABLE kept AS SELECT 7 AS n"); err != nil {
		t.Fatal(err)
	}
}

// requireDataIn checks that the server at url has made its own folder in parent.
func requireDataIn(t *testing.T, url, parent string) {
	t.Helper()
	var data string
	if err := connect(t, url).QueryRow(t.Context(), "SHOW data_directory").Scan(&data); err != nil {
		t.Fatal(err)
	}
	if dir := filepath.Dir(data); filepath.Dir(dir) != parent {
		t.Errorf("it runs in %s, want a folder in %s", dir, parent)
	}
}

// If TMPDIR is too long for a socket's path, only the socket moves elsewhere. The data stays in TMPDIR, because a
// benchmark measures that disk.
func TestLongTMPDIR(t *testing.T) {
	postgrestest.Require(t)
	long := filepath.Join(worldReadableDir(t), strings.Repeat("x", 100))
	if err := errors.Join(os.Mkdir(long, 0o700), os.Chmod(long, 0o755)); err != nil { // with any umask
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", long)
	s, err := postgrestest.Options{}.Launch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	requireDataIn(t, s.URL(), long)
	folders := []string{s.Dir(), connect(t, s.URL()).Config().Host}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, folder := range folders {
		if _, err := os.Stat(folder); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is left behind: %v", folder, err)
		}
	}
}

func TestDatabasesAreIsolated(t *testing.T) {
	a, b := postgrestest.Database(t), postgrestest.Database(t)
	createTable(t, a)
	createTable(t, b)
}

// The second server is copied from the template without initdb, and lacks the table that the first one created.
func TestTemplate(t *testing.T) {
	postgrestest.Require(t)
	o := postgrestest.Options{Template: filepath.Join(t.TempDir(), "template")}
	var systemIDs [2]int64
	for i := range systemIDs {
		s, err := o.Launch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		createTable(t, s.URL())
		if err := connect(t, s.URL()).QueryRow(t.Context(), "SELECT system_identifier FROM pg_control_system()").Scan(&systemIDs[i]); err != nil {
			t.Fatal(err)
		}
	}
	if systemIDs[0] != systemIDs[1] {
		t.Error("initdb has run twice")
	}
}

// Committed data survives both Stop and Kill.
func TestRestart(t *testing.T) {
	s := postgrestest.Start(t)
	createTable(t, s.URL())
	for name, end := range map[string]func() error{"stop": s.Stop, "kill": s.Kill} {
		if err := end(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if conn, err := pgx.Connect(t.Context(), s.URL()); err == nil {
			t.Fatalf("%s: it answers: %v", name, conn.Close(t.Context()))
		}
		if err := s.Start(t.Context()); err != nil {
			t.Fatalf("start after %s: %v", name, err)
		}
		var n int
		if err := connect(t, s.URL()).QueryRow(t.Context(), "SELECT n FROM kept").Scan(&n); err != nil || n != 7 {
			t.Errorf("after %s: got %d, %v", name, n, err)
		}
	}
}
