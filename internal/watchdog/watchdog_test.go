package watchdog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAWatchedCallWithoutProgressHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reported := make(chan string)
		go func() { reported <- AwaitHang(time.Second) }()
		time.Sleep(time.Hour) // as in the verification of a large run
		Begin()
		defer End()
		for range 10 {
			time.Sleep(35 * time.Second)
			Progress()
		}
		stuck := time.Now()
		text := <-reported
		if waited := time.Since(stuck); waited < 40*time.Second || !strings.Contains(text, "watchdog/watchdog_test.go:") {
			t.Errorf("after %v: %s", waited, text)
		}
	})
}
