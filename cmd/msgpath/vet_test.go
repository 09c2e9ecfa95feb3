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

func TestPrintAfterCancelWaitsForWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &blockingWriter{begun: make(chan struct{}), resume: make(chan struct{})}
		cancel := printAfter(w, "loading", time.Minute)
		<-w.begun
		cancelReturned := make(chan struct{})
		go func() { cancel(); close(cancelReturned) }()
		synctest.Wait()
		select {
		case <-cancelReturned:
			t.Error("quiet returns while the line is being written")
		default:
		}
		close(w.resume)
		<-cancelReturned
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
