package pgserver_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// launcherEnv is the environment variable that makes TestLauncher start a server, print its URL and block.
const launcherEnv = "MSGPATH_TEST_LAUNCHER"

func TestLauncher(t *testing.T) {
	if os.Getenv(launcherEnv) == "" {
		t.Skip("is run by TestServerDiesWithProcess")
	}
	fmt.Println("url", postgrestest.Start(t).URL())
	select {}
}

// A server does not outlive a test binary that is killed.
func TestServerDiesWithProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells a process that its parent died")
	}
	postgrestest.Require(t)
	child := exec.Command(os.Args[0], "-test.run=^TestLauncher$")
	child.Env = append(os.Environ(), launcherEnv+"=1", "TMPDIR="+worldReadableDir(t))
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	url := ""
	for lines := bufio.NewScanner(out); url == "" && lines.Scan(); {
		url, _ = strings.CutPrefix(lines.Text(), "url ")
	}
	conn := connect(t, url)
	if sockets := conn.Config().Host; strings.HasPrefix(sockets, "/tmp/msgpath-") {
		defer os.RemoveAll(sockets) // the killed child cannot clean up
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = child.Wait() // killed
	done := make(chan error, 1)
	go func() { _, err := conn.WaitForNotification(t.Context()); done <- err }()
	select {
	case <-done: // only the server's exit can have ended the connection
	case <-time.After(time.Minute):
		t.Fatal("the server runs on")
	}
	if conn, err := pgx.Connect(t.Context(), url); err == nil {
		t.Errorf("it answers: %v", conn.Close(t.Context()))
	}
}

// worldReadableDir returns a temporary folder for a server, which may run as another user.
func worldReadableDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "msgpath-launcher-")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // processes that are ending may still write
	return dir
}
