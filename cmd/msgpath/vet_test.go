package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A blockingWriter closes begun when Write is called, and then blocks until resume is closed.
type blockingWriter struct {
	strings.Builder
	begun  chan struct{}
	resume chan struct{}
}

func (w *blockingWriter) Write(p []byte) (int, error) {
	close(w.begun)
	<-w.resume
	return w.Builder.Write(p)
}

// quiet, the function that cancels printAfter, waits for a write in progress.
func TestPrintAfterCancelWaitsForWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &blockingWriter{begun: make(chan struct{}), resume: make(chan struct{})}
		quiet := printAfter(w, "loading", time.Minute)
		<-w.begun
		quietReturned := make(chan struct{})
		go func() { quiet(); close(quietReturned) }()
		synctest.Wait()
		select {
		case <-quietReturned:
			t.Error("quiet returns while the line is being written")
		default:
		}
		close(w.resume)
		<-quietReturned
		if got := w.String(); got != "loading\n" {
			t.Errorf("said %q", got)
		}
	})
}

func TestPrintAfterPrintsNothingIfCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		printAfter(&text, "loading", time.Minute)()
		<-time.After(time.Hour)
		if text.Len() > 0 {
			t.Errorf("said %q", &text)
		}
	})
}
