package sqlite

import (
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// A migration must work if only the archive's directory is writable, as in a container with a read-only root.
func TestMigrationWithoutTempDir(t *testing.T) {
	const rootVariable, nobody = "MSGPATH_TEST_ROOT", 65534
	if root := os.Getenv(rootVariable); root != "" {
		must(t, syscall.Chroot(root))
		must(t, os.Chdir("/"))
		must(t, syscall.Setuid(nobody))
		d := openFile(t, Options{}, "/it's data/archive.db")
		if n := len(requireIntact(t, d)); n != earlierMessages {
			t.Errorf("%d messages, want %d", n, earlierMessages)
		}
		var left string
		if err := d.writer.QueryRow("PRAGMA temp_store_directory").Scan(&left); !errors.Is(err, sql.ErrNoRows) {
			t.Errorf("SQLite's temporary directory stays %q, %v", left, err)
		}
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("only root can change the root directory")
	}
	skipIfShort(t)
	t.Parallel()
	root := t.TempDir()
	data := filepath.Join(root, "it's data")
	must(t, os.Chmod(root, 0o755))
	must(t, os.Mkdir(data, 0o755))
	earlierArchive(t, filepath.Join(data, "archive.db"), toVersion5)
	must(t, filepath.WalkDir(data, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chown(name, nobody, nobody)
	}))
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), rootVariable+"="+root)
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
