package outage

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// relaynodeEnv names the environment variable with the path of relaynode. It is set only inside the namespace.
const relaynodeEnv = "MSGPATH_OUTAGE_RELAYNODE"

// errNoNetwork is why the tests cannot run on this machine, or nil.
var errNoNetwork error

func TestMain(m *testing.M) {
	switch {
	case os.Getenv(relaynodeEnv) != "":
		errNoNetwork = setUpNetwork()
	case testutil.SlowEnabled():
		status, err := runInNamespace()
		if err == nil {
			os.Exit(status)
		}
		errNoNetwork = fmt.Errorf("make a network namespace: %w", err)
	}
	os.Exit(m.Run())
}

// runInNamespace builds relaynode, and runs this program again in a new network namespace. An error means that
// the machine has refused the namespace.
func runInNamespace() (status int, err error) {
	dir, err := os.MkdirTemp("", "outage")
	if err != nil {
		fmt.Println(err)
		return 1, nil
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "relaynode")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s", "-o", program, "../../cmd/relaynode")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Printf("build relaynode: %v\n%s", err, out)
		return 1, nil
	}

	// The tests mostly wait, so all run at once.
	inside := exec.Command("/proc/self/exe", append([]string{"-test.parallel=8"}, os.Args[1:]...)...)
	inside.Env = append(os.Environ(), relaynodeEnv+"="+program)
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	inside.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() != 0 {
		inside.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		inside.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		inside.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	if err := inside.Start(); err != nil {
		return 0, err
	}
	if err := inside.Wait(); err != nil {
		fmt.Println("tests in the namespace:", err)
		return 1, nil
	}
	return 0, nil
}

// needNetwork ends t unless slow tests are enabled and the namespace is set up. Otherwise it calls t.Parallel.
func needNetwork(t *testing.T) {
	t.Helper()
	testutil.Slow(t)
	if errNoNetwork != nil {
		notTested(t, "outages over the kernel's TCP: "+errNoNetwork.Error()+": run as root, or allow user namespaces and /dev/net/tun")
	}
	t.Parallel()
}

// notTested skips a test whose setup was impossible, or fails it if MSGPATH_REQUIRE_NETNS is set, as in CI.
func notTested(t *testing.T, reason string) {
	t.Helper()
	if os.Getenv("MSGPATH_REQUIRE_NETNS") != "" {
		t.Fatal("NOT tested: " + reason)
	}
	t.Skip("NOT tested: " + reason)
}
