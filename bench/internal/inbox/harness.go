package inbox

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Harness holds the settings and helpers that package bench supplies to both benchmarks.
type Harness struct {
	// Database is [PostgresDisk], [PostgresMemory] or a server's URL. Anything else is SQLite.
	Database    string
	Commit, CPU string

	// SQLiteFile returns a path that does not exist yet, and a function that removes the database at that path.
	SQLiteFile func() (path string, remove func() error, err error)
	Progress   func(steps int) Progress
}

// Progress displays the running step.
type Progress interface {
	Step(label string)
	Done()
}

func (h Harness) onPostgres() bool { return strings.HasPrefix(h.Database, "postgres") }

// environment describes the machine, the build, and the database driver with the given module path.
func (h Harness) environment(driver string) result.Environment {
	e := result.Environment{
		Go: runtime.Version(), Platform: runtime.GOOS, Arch: runtime.GOARCH,
		CPUModel: h.CPU, HostLogicalCPUs: runtime.NumCPU(), Driver: driver,
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		if i := slices.IndexFunc(info.Deps, func(m *debug.Module) bool { return m.Path == driver }); i >= 0 {
			e.Driver += " " + info.Deps[i].Version
		}
	}
	return e
}
