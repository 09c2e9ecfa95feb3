//go:build unix

package socketdir

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParentsOfEveryLength(t *testing.T) {
	const socket = "server.socket"
	short, err := os.MkdirTemp("/tmp", "msgpath-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(short)
	for length := range 100 {
		parent := filepath.Join(short, strings.Repeat("x", length))
		if err := os.MkdirAll(parent, 0o700); err != nil {
			t.Fatal(err)
		}
		dir, err := Make(parent, socket)
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		if len(parent) <= 70 && filepath.Dir(dir) != parent {
			t.Errorf("%s is outside %s, which has room", dir, parent)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("%s is not private: %v, %v", dir, info, err)
		}
		listener, err := net.Listen("unix", filepath.Join(dir, socket))
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
	}
}
