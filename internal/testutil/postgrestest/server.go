package postgrestest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/msgpath/msgpath/internal/process/pgserver"
)

// A Server is a PostgreSQL server that belongs to one test, so the test may inject failures.
type Server struct{ *pgserver.Server }

// launch starts a server. The script .ci/test sets MSGPATH_POSTGRES_FOLDER to a folder that holds all servers of one
// test run. They share a template there, which saves running initdb for each (see Options.Template).
func launch() (*pgserver.Server, error) {
	o := Options{Folder: os.Getenv("MSGPATH_POSTGRES_FOLDER")}
	if o.Folder != "" {
		o.Template = filepath.Join(o.Folder, "template")
	}
	return o.Launch(context.Background())
}

// Start starts a server for this test alone, and closes it when the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	Require(t)
	s, err := launch()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return &Server{s}
}

// Kill kills the server's main process, and returns when its other processes have noticed and exited. The
// server runs crash recovery at the next Start.
func (s *Server) Kill() error { return s.End(syscall.SIGKILL) }

// Demote restarts the server as a standby without a primary, which answers queries and refuses to write.
func (s *Server) Demote(ctx context.Context) error {
	if err := s.Stop(); err != nil {
		return err
	}
	signalFile := filepath.Join(s.Data(), "standby.signal")
	if err := s.WriteFile(signalFile, ""); err != nil {
		return fmt.Errorf("postgrestest: demote: %w", err)
	}
	return s.Start(ctx)
}
