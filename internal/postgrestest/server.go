package postgrestest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/msgpath/msgpath/internal/pgserver"
)

// A Server is a server of one test, which may make it fail.
type Server struct{ *pgserver.Server }

// launch starts a server. .ci/test names a folder in which the servers of one run are, with their template.
func launch() (*pgserver.Server, error) {
	o := Options{Folder: os.Getenv("MSGPATH_POSTGRES_FOLDER")}
	if o.Folder != "" {
		o.Template = filepath.Join(o.Folder, "template")
	}
	return o.Launch(context.Background())
}

// Start returns a server of the test's own, which ends with it.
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

// Kill kills the server's first process, and returns when the others have found out and ended. The
// server recovers at the next Start.
func (s *Server) Kill() error { return s.End(syscall.SIGKILL) }

// Demote restarts the server as a standby without a primary, which answers queries and refuses to write.
func (s *Server) Demote(ctx context.Context) error {
	if err := s.Stop(); err != nil {
		return err
	}
	signal := filepath.Join(s.Data(), "standby.signal")
	if err := s.WriteFile(signal, ""); err != nil {
		return fmt.Errorf("postgrestest: demote: %w", err)
	}
	return s.Start(ctx)
}
