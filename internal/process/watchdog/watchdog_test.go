package watchdog

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAWatchedCallWithoutProgressHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reported := make(chan string, 1)
		go func() { reported <- AwaitHang() }()

		time.Sleep(time.Hour) // no call is watched, as in the verification of a large run
		for range 3 {         // slow calls, as if several nodes were stopped
			Begin()
			time.Sleep(39 * time.Second)
			End()
		}
		time.Sleep(time.Hour)
		Begin()
		defer End()
		for range 10 {
			time.Sleep(39 * time.Second)
			Progress()
		}

		stuckSince := time.Now()
		text := <-reported
		if waited := time.Since(stuckSince); waited < 40*time.Second || waited > 41*time.Second {
			t.Errorf("the hang was reported after %v, want 40 s", waited)
		}
		const want = `\Ano progress for 40s.*(\n\tinternal/process/watchdog/watchdog_test.go:\d+)+\z`
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("want %s:\n%s", want, text)
		}
		if shortened := ShortenTracebacks(text); shortened != text {
			t.Errorf("the description of the hang is taken for a traceback:\n%s", shortened)
		}
	})
}

func TestWaitForAMutexComesBeforeDeeperStacks(t *testing.T) {
	var mu sync.Mutex
	var running sync.WaitGroup
	defer running.Wait()
	mu.Lock()
	defer mu.Unlock()
	stop, isIdle := make(chan struct{}), make(chan struct{})
	defer close(stop)

	var idleAt func(depth int)
	idleAt = func(depth int) {
		if depth > 0 {
			idleAt(depth - 1)
			return
		}
		close(isIdle)
		<-stop
	}
	running.Go(func() { idleAt(20) })
	running.Go(func() {
		mu.Lock()
		defer mu.Unlock()
	})
	<-isIdle
	for !slices.ContainsFunc(allStacks(), waitsForMutex) {
		runtime.Gosched()
	}
	if stacks := shortStacks(); strings.Contains(stacks[0], " < ") { // only the idle goroutine has several calls
		t.Errorf("want the wait for the mutex first:\n%s", strings.Join(stacks, "\n"))
	}
}
