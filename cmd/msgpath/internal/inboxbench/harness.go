package inboxbench

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Harness holds the settings and helpers that package bench supplies to Baseline and Sustained.
type Harness struct {
	// Database is [PostgresDisk], [PostgresMemory] or a PostgreSQL server's URL. Anything else selects SQLite.
	Database    string
	Commit, CPU string // the commit that was built and the CPU model, which are copied into the results

	// Progress starts a progress display with the given number of steps.
	Progress func(steps int) Progress
}

// Progress shows the user which step of a benchmark is running.
type Progress interface {
	Step(label string)
	Done()
}

func (h Harness) onPostgres() bool { return strings.HasPrefix(h.Database, "postgres") }

// environment describes the machine, the build and the database driver. driver is the driver's module path.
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
