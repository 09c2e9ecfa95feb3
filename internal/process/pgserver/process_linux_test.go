package pgserver_test

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/msgpath/msgpath/internal/process/pgserver"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestFolderAndCPUOptions(t *testing.T) {
	postgrestest.Require(t)
	folder := worldReadableDir(t)
	s, err := pgserver.Options{Folder: folder, CPUs: 1}.Launch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	requireDataIn(t, s.URL(), folder)
	var backend int
	if err := connect(t, s.URL()).QueryRow(t.Context(), "SELECT pg_backend_pid()").Scan(&backend); err != nil {
		t.Fatal(err)
	}
	var cpus unix.CPUSet
	if err := unix.SchedGetaffinity(backend, &cpus); err != nil || cpus.Count() != 1 {
		t.Errorf("a backend may use %d processors, %v, want 1", cpus.Count(), err)
	}
}
