package postgrestest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/internal/process/pgserver"
)

// Options is an alias, so that a test needs only this import.
type Options = pgserver.Options

// shared is the server that all tests of the binary share.
var shared struct {
	sync.Mutex
	server *pgserver.Server
	err    error
}

// Database returns the URL of a new, empty database on the shared server. The first call starts that server, and
// [Main] stops it.
func Database(t testing.TB) string {
	t.Helper()
	Require(t)
	shared.Lock()
	if shared.server == nil && shared.err == nil {
		shared.server, shared.err = launch()
	}
	server, err := shared.server, shared.err
	shared.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	url, err := server.Create(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return url
}

// Require skips the test if PostgreSQL is not installed, or fails it if MSGPATH_REQUIRE_POSTGRES=1 is set.
func Require(t testing.TB) {
	t.Helper()
	if _, err := pgserver.Find(); err != nil {
		skipOrFail(t, err)
	}
}

func skipOrFail(t testing.TB, err error) {
	t.Helper()
	if os.Getenv("MSGPATH_REQUIRE_POSTGRES") == "1" {
		t.Fatalf("PostgreSQL is required: %v", err)
	} else {
		t.Skipf("NOT CHECKED ON POSTGRESQL: %v", err)
	}
}

// Runner is a *testing.M or a wrapper of it.
type Runner interface{ Run() int }

// Main returns a Runner that runs the tests of m and then stops the shared server. So the server is gone by the time
// that TestMain checks for leaked goroutines.
func Main(m Runner) Runner { return sharedServerStopper{m} }

type sharedServerStopper struct{ Runner }

func (s sharedServerStopper) Run() int {
	code := s.Runner.Run()
	shared.Lock()
	defer shared.Unlock()
	if shared.server == nil {
		return code
	}
	if err := shared.server.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return max(code, 1)
	}
	shared.server, shared.err = nil, errors.New("postgrestest: the tests are over")
	return code
}
