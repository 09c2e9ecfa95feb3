package crashpoint

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// TestPass runs itself in a child process, which passes a crash point three times.
func TestPass(t *testing.T) {
	if os.Getenv(Variable) != "" {
		for range 3 {
			Pass("test.other")
			Pass("test.point")
		}
		return
	}
	for point, wantKilled := range map[string]bool{
		"test.point:1": Enabled, "test.point:3": Enabled, "test.point:4": false, "test.nowhere:1": false,
	} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestPass$")
		cmd.Env = append(os.Environ(), Variable+"="+point)
		err := cmd.Run()
		exit, _ := errors.AsType[*exec.ExitError](err)
		got := exit != nil && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
		if got != wantKilled || !wantKilled && err != nil {
			t.Errorf("%s: killed %v, want %v; %v", point, got, wantKilled, err)
		}
	}
}
