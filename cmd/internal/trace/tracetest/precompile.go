package tracetest

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/lockedfile"

	"github.com/msgpath/msgpath/cmd/internal/trace/instrument"
	"github.com/msgpath/msgpath/internal/process/command"
	"github.com/msgpath/msgpath/internal/testutil"
)

// TestDeps is the package that every test binary imports besides testing.
const TestDeps = "testing/internal/testdeps"

// Precompile fills the build cache with the given standard library packages and the runtime, instrumented according to
// config. tool is the path of a program that has the subcommand [instrument.ToolCommand].
//
// Concurrent go commands do not share unfinished builds, so parallel tests would each compile those packages. A file
// lock makes callers take turns, even across processes, so all but the first find the result in the build cache.
func Precompile(t testing.TB, tool string, config instrument.Config, packages ...string) {
	t.Helper()
	cache, err := command.Text(t.Context(), "", nil, "go", "env", "GOCACHE")
	if err != nil {
		t.Fatal(err)
	}
	unlock, err := lockedfile.MutexAt(filepath.Join(cache, "msgpath-tests.lock")).Lock()
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()

	env := []string{config.Environment(), testutil.FastCompiler, "GOFLAGS=", "GOWORK=off"}
	build := []string{"go", "build", fmt.Sprintf("-toolexec='%s' %s", tool, instrument.ToolCommand)}
	if _, err := command.Output(t.Context(), t.TempDir(), env, append(build, packages...)...); err != nil {
		t.Fatal(err)
	}
}
