//go:build crashpoints

package crashpoint

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// Enabled reports whether this build can kill the process at crash points.
const Enabled = true

var (
	target       = targetFromEnv()
	targetPasses atomic.Int64 // calls of Pass with target.name so far
)

type point struct {
	name string
	pass int64 // which call of Pass with this name kills the process, counted from 1
}

// targetFromEnv returns the point that Variable names, or the zero point if the variable is not set.
func targetFromEnv() point {
	value := os.Getenv(Variable)
	if value == "" {
		return point{}
	}
	name, count, _ := strings.Cut(value, ":")
	pass, err := strconv.ParseInt(count, 10, 64)
	if name == "" || err != nil || pass < 1 {
		panic(fmt.Sprintf("%s=%q: want POINT:PASS, as delivery.published:1", Variable, value))
	}
	return point{name: name, pass: pass}
}

// Pass counts one pass through the named point. It kills the process if [Variable] names this point and this pass.
func Pass(name string) {
	if name != target.name || targetPasses.Add(1) != target.pass {
		return
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {} // until the signal has arrived
}
