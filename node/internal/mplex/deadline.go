package mplex

import (
	"sync"
	"time"
)

// A deadline wakes the goroutines that wait on a sync.Cond at a set time. The Cond's lock guards the deadline.
type deadline struct {
	at    time.Time // zero if there is no deadline
	timer *time.Timer
}

func (d *deadline) set(at time.Time, waiters *sync.Cond) {
	d.stop()
	d.at = at
	if at.IsZero() {
		return
	}
	d.timer = time.AfterFunc(time.Until(at), func() {
		waiters.L.Lock() // without the lock, a waiter between its check and its Wait would miss the Broadcast
		defer waiters.L.Unlock()
		waiters.Broadcast()
	})
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }
