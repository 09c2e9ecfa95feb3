package inboxbench

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/bench"
	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Values of --database, in addition to sqlite:FILE and the URL of a PostgreSQL server.
const (
	sqliteDisk     = "disk"             // an SQLite file in a temporary folder
	postgresDisk   = "postgres:private" // a server that the benchmark starts, on disk and with fsync
	postgresMemory = "postgres:tmpfs"   // a server that the benchmark starts, in tmpfsDir
)

func validateDatabase(name string) error {
	file, isFile := strings.CutPrefix(name, "sqlite:")
	switch {
	case name == sqliteDisk, name == postgresDisk, name == postgresMemory, isFile && file != "" && file[0] != ':',
		strings.HasPrefix(name, "postgres://"), strings.HasPrefix(name, "postgresql://"):
		return nil
	}
	return fmt.Errorf("bench: --database must be %s, sqlite:FILE, %s, %s or postgres://USER@HOST/DATABASE, got %q",
		sqliteDisk, postgresDisk, postgresMemory, name)
}

func isPostgres(database string) bool { return strings.HasPrefix(database, "postgres") }

// describeEnvironment describes the machine, the build and the database driver. driver is the driver's module path.
func describeEnvironment(driver string) result.Environment {
	_, cpu := bench.CommitAndCPU()
	e := result.Environment{
		Go: runtime.Version(), Platform: runtime.GOOS, Arch: runtime.GOARCH,
		CPUModel: cpu, HostLogicalCPUs: runtime.NumCPU(), Driver: driver,
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		if i := slices.IndexFunc(info.Deps, func(m *debug.Module) bool { return m.Path == driver }); i >= 0 {
			e.Driver += " " + info.Deps[i].Version
		}
	}
	return e
}
