package benchdiff

import (
	"regexp"
	"testing"

	"github.com/msgpath/msgpath/internal/process/command"
)

func TestChildProcessesShareOneCPU(t *testing.T) {
	allowedCPUs := make(chan string)
	for range 2 {
		go func() {
			pinChildProcesses()
			line, err := command.Text(t.Context(), "", nil, "grep", "Cpus_allowed_list", "/proc/self/status")
			if err != nil {
				t.Error(err)
			}
			allowedCPUs <- line
		}()
	}
	first, second := <-allowedCPUs, <-allowedCPUs
	if first != second || !regexp.MustCompile(`:\s+\d+$`).MatchString(first) {
		t.Errorf("the processes have %q and %q, want the same single CPU", first, second)
	}
}
