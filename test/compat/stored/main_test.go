package stored

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// root is the module's directory.
const root = "../../.."

var slow = testutil.SlowEnabled()

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if name := os.Getenv(childArchiveEnv); name != "" {
		openUntilKilled(name)
		return
	}
	os.Exit(postgrestest.Main(m).Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return data
}
