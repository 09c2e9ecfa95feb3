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

// installed matches the servers that Debian installs.
const installed = "/usr/lib/postgresql/*/bin/initdb"

// Find returns the folder with the programs of the newest installed server.
func Find() (string, error) {
	if runtime.GOOS == "windows" {
		return "", errors.New("a private PostgreSQL server is not supported on Windows: choose another --database, or use WSL")
	}
	found, _ := filepath.Glob(installed) // its error is of the pattern
	newest, at := -1, ""
	for _, f := range found {
		bin := filepath.Dir(f)
		if v, err := strconv.Atoi(filepath.Base(filepath.Dir(bin))); err == nil && v > newest {
			newest, at = v, bin
		}
	}
	if at != "" {
		return at, nil
	}
	if f, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(f), nil
	}
	return "", errors.New("PostgreSQL is not installed: no /usr/lib/postgresql/*/bin/initdb, and none in PATH")
}

// account identifies the user that a server runs as.
type account struct{ uid, gid uint32 }

// owner returns the user for a server: nil for that of this process, unless that is root.
func owner() (*account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, errUID := strconv.ParseUint(u.Uid, 10, 32)
		gid, errGID := strconv.ParseUint(u.Gid, 10, 32)
		if err := errors.Join(errUID, errGID); err != nil {
			return nil, fmt.Errorf("user %s: %w", name, err)
		}
		return &account{uid: uint32(uid), gid: uint32(gid)}, nil
	}
	return nil, errors.New("PostgreSQL refuses to run as root, and there is no user postgres or nobody")
}

// limitCPUs keeps a process on n of the processors that this process may use, or all of them if
// there are fewer.
var limitCPUs = func(pid, n int) error { return errors.ErrUnsupported }
