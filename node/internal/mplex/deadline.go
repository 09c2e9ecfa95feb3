package mplex

import (
	"sync"
	"time"
)

// A deadline wakes those who wait on a condition, whose lock guards it.
type deadline struct {
	at    time.Time // zero: none
	timer *time.Timer
}

func (d *deadline) set(at time.Time, waiters *sync.Cond) {
	d.stop()
	d.at = at
	if at.IsZero() {
		return
	}
	d.timer = time.AfterFunc(time.Until(at), func() {
		waiters.L.Lock() // or a waiter between its check and its Wait would miss this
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
