package inbox

import (
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	result "github.com/msgpath/msgpath/verdict/inbox"
)

// Harness is what these benchmarks share with the message-path runner.
type Harness struct {
	// Database is [PostgresDisk], [PostgresMemory] or a server's URL. Anything else is SQLite.
	Database    string
	Commit, CPU string

	// SQLiteFile returns a path that does not exist, and how to remove the database there.
	SQLiteFile func() (path string, remove func() error, err error)
	Progress   func(steps int) Progress
}

// Progress displays the running step.
type Progress interface {
	Step(label string)
	Done()
}

func (h Harness) onPostgres() bool { return strings.HasPrefix(h.Database, "postgres") }

// describe returns the machine, the build, and the version of a driver.
func (h Harness) describe(driver string) result.Environment {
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
