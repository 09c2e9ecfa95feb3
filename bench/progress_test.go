package bench

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

// A writer that is not a terminal gets at most one line per logInterval.
func TestProgressInALog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := NewProgress(&log, 3)
		p.Step("one")
		time.Sleep(logInterval)
		p.Step("two")
		p.Step("three")
		p.Done()
		if got, want := log.String(), "msgpath: 2 of 3, 20s left: two\n"; got != want {
			t.Errorf("log is %q, want %q", got, want)
		}
	})
}

// On a terminal, each step overwrites the previous step's line, and Done erases the last.
func TestProgressOnATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen bytes.Buffer
		p := NewProgress(&screen, 2)
		p.isTerminal = true
		p.Step("one")
		time.Sleep(time.Second)
		p.Step("two")
		p.Step("one too many")
		p.Done()
		const want = "\r\x1b[K1 of 2, ? left: one\r\x1b[K2 of 2, 1s left: two\r\x1b[K3 of 3, 0s left: one too many\r\x1b[K"
		if got := screen.String(); got != want {
			t.Errorf("screen got %q, want %q", got, want)
		}
	})
}

// With a nil writer, Step must count the step and write nothing, even after logInterval.
func TestNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewProgress(nil, 0)
		time.Sleep(logInterval)
		p.Step("one")
		p.Done()
		if p.numStarted != 1 || !p.lastWrite.Equal(p.startTime) {
			t.Errorf("%d steps and a line after %v, want 1 and none", p.numStarted, p.lastWrite.Sub(p.startTime))
		}
	})
}
