package p2ptest

import (
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// networks maps each test that runs under Simulate to its Network.
var networks sync.Map

// Simulate runs a test in virtual time (see [testing/synctest]) on a [Network] of its own, where
// [Host] creates its hosts. Heartbeats and timeouts then cost no real time, and a busy machine
// cannot make them expire early.
//
// Virtual time advances only while every goroutine of the test waits for a channel, a sync.Cond, a
// sync.WaitGroup or a timer. So the test must not poll without sleeping, use real sockets, or wait for
// a sync.Mutex whose holder waits for time to pass. It cannot call t.Run or t.Parallel either: call
// Simulate inside each subtest. The clock of a database stays real.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if raceEnabled {
		defer useOneProcessor()()
	}
	var ticks atomic.Int64
	defer startWatchdog(t.Name(), &ticks)()
	realNow := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(realNow)) // virtual time starts in 2000, years before timestamps from outside the test
		networks.Store(testing.TB(t), newNetwork())
		stopTicks := every(tickInterval, func() { ticks.Add(1) })
		t.Cleanup(func() { // runs last
			stopTicks()
			networks.Delete(testing.TB(t))
			// Some goroutines of closed hosts exit only when a timer fires, and virtual time stops once the test returns.
			time.Sleep(time.Minute)
		})
		test(t)
	})
}

// NetworkOf returns the network of a test that runs under [Simulate], and nil for any other test.
func NetworkOf(t testing.TB) *Network {
	if n, ok := networks.Load(t); ok {
		return n.(*Network)
	}
	return nil
}

// tickInterval is how much virtual time passes between two ticks, which tell [startWatchdog] that a simulation makes
// progress. A minute would be too long: under the race detector, a virtual minute of heavy traffic takes more real
// time than the watchdog's stallTimeout.
const tickInterval = 10 * time.Second

// startWatchdog starts a goroutine that panics with all stacks if a simulation hangs: if ticks stops growing, or grows
// without end. go test would report the hang only at its timeout, and synctest sees no deadlock, because hosts always
// have a timer running.
func startWatchdog(testName string, ticks *atomic.Int64) (stop func()) {
	const stallTimeout = 5 * time.Minute
	const maxTicks = int64(7 * 24 * time.Hour / tickInterval)
	lastTicks, lastChange := ticks.Load(), time.Now()
	return every(time.Second, func() {
		switch current := ticks.Load(); {
		case current > maxTicks:
			debug.SetTraceback("all")
			panic(testName + " has not ended after a week of virtual time")
		case current != lastTicks:
			lastTicks, lastChange = current, time.Now()
		case time.Since(lastChange) > stallTimeout:
			debug.SetTraceback("all")
			panic(testName + ": virtual time stands still: look for a goroutine that runs, or waits for a mutex or a socket")
		}
	})
}

// every calls f periodically until stop is called.
func every(period time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for ticks := time.Tick(period); ; {
			select {
			case <-ticks:
				f()
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}

var maxProcsOverride struct {
	sync.Mutex
	users         int
	savedMaxProcs int
}

// useOneProcessor sets GOMAXPROCS to 1 until all its callers have called restore. The race detector
// crashes when timers of one synctest bubble fire on two threads: https://go.dev/issue/78156.
func useOneProcessor() (restore func()) {
	p := &maxProcsOverride
	p.Lock()
	defer p.Unlock()
	p.users++
	if p.users == 1 {
		p.savedMaxProcs = runtime.GOMAXPROCS(1)
	}
	return func() {
		p.Lock()
		defer p.Unlock()
		p.users--
		if p.users == 0 {
			runtime.GOMAXPROCS(p.savedMaxProcs)
		}
	}
}
