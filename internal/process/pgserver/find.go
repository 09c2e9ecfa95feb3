package pgserver

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
)

// debianInitdbGlob matches the initdb program of each PostgreSQL version that Debian has installed.
const debianInitdbGlob = "/usr/lib/postgresql/*/bin/initdb"

// Find returns the folder that holds the binaries of the newest installed version of PostgreSQL.
func Find() (string, error) {
	if runtime.GOOS == "windows" {
		return "", errors.New("a private PostgreSQL server is not supported on Windows: choose another --database, or use WSL")
	}
	found, _ := filepath.Glob(debianInitdbGlob) // Glob fails only for a malformed pattern
	newestVersion, newestDir := -1, ""
	for _, f := range found {
		bin := filepath.Dir(f)
		if v, err := strconv.Atoi(filepath.Base(filepath.Dir(bin))); err == nil && v > newestVersion {
			newestVersion, newestDir = v, bin
		}
	}
	if newestDir != "" {
		return newestDir, nil
	}
	if f, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(f), nil
	}
	return "", errors.New("PostgreSQL is not installed: no /usr/lib/postgresql/*/bin/initdb, and none in PATH")
}

// account identifies the user that a server runs as.
type account struct{ uid, gid uint32 }

// serverAccount returns the user that a server should run as. Unless this process is root, it returns nil, which
// means the user of this process.
func serverAccount() (*account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, uidErr := strconv.ParseUint(u.Uid, 10, 32)
		gid, gidErr := strconv.ParseUint(u.Gid, 10, 32)
		if err := errors.Join(uidErr, gidErr); err != nil {
			return nil, fmt.Errorf("user %s: %w", name, err)
		}
		return &account{uid: uint32(uid), gid: uint32(gid)}, nil
	}
	return nil, errors.New("PostgreSQL refuses to run as root, and there is no user postgres or nobody")
}

// limitCPUs restricts the process with the given pid to n of the processors that the current process may use, or to
// all of them if there are fewer. Only Linux implements it.
var limitCPUs = func(pid, n int) error { return errors.ErrUnsupported }
