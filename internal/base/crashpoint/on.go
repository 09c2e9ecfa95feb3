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
	target      = targetFromEnv()
	targetCalls atomic.Int64 // calls of Pass with target.name so far
)

type point struct {
	name      string
	fatalCall int64 // which call of Pass with this name kills the process, counted from 1
}

// targetFromEnv returns the point that Variable names, or the zero point if the variable is not set.
func targetFromEnv() point {
	value := os.Getenv(Variable)
	if value == "" {
		return point{}
	}
	name, count, _ := strings.Cut(value, ":")
	fatalCall, err := strconv.ParseInt(count, 10, 64)
	if name == "" || err != nil || fatalCall < 1 {
		panic(fmt.Sprintf("%s=%q: want POINT:PASS, as delivery.published:1", Variable, value))
	}
	return point{name: name, fatalCall: fatalCall}
}

// Pass counts that the program has reached the named point. It kills the process if [Variable] names this point and
// the count has reached the number given there.
func Pass(name string) {
	if name != target.name || targetCalls.Add(1) != target.fatalCall {
		return
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {} // until the signal has arrived
}
