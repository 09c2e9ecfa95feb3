package check

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/escape"
)

// progressInterval keeps the log of a quick check short.
const progressInterval = 15 * time.Second

// A logger writes what a check is doing, and the output of what fails.
type logger struct {
	mu      sync.Mutex
	w       io.Writer
	last    time.Time   // of the latest line of progress
	pending *time.Timer // writes the line of what is running now
	line    string      // that pending writes
}

func (l *logger) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// Show implements [trace.Display]. It first writes the pending line, which says what is being built.
func (l *logger) Show(status string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending != nil {
		l.writeProgress()
	}
	fmt.Fprint(l.w, status)
}

// IsTerminal implements [trace.Display].
func (l *logger) IsTerminal() bool { return trace.DisplayOn(l.w).IsTerminal() }

// logf writes a message. Its later lines may be the output of the user's code, so none of them can pass
// for a command of GitHub Actions, which begins a line with :: or has ##[ anywhere.
func (l *logger) logf(format string, args ...any) {
	fmt.Fprint(l, logLine(format, args...))
}

func logLine(format string, args ...any) string {
	text := escape.Text(strings.TrimSpace(fmt.Sprintf(format, args...)))
	return "msgpath: " + strings.NewReplacer("\n", "\n  | ", "##[", "## [").Replace(text) + "\n"
}

// progress says what runs next. If the last such line is recent, it waits, and says so only if that is
// still running by then.
func (l *logger) progress(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelPending()
	l.line = logLine(format, args...)
	wait := progressInterval - time.Since(l.last)
	if wait <= 0 {
		l.writeProgress()
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.pending == timer {
			l.writeProgress()
		}
	})
	l.pending = timer
}

func (l *logger) writeProgress() {
	l.cancelPending()
	l.last = time.Now()
	fmt.Fprint(l.w, l.line)
}

func (l *logger) cancelPending() {
	if l.pending != nil {
		l.pending.Stop()
		l.pending = nil
	}
}

// stop drops a line of progress that is still waiting.
func (l *logger) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelPending()
}
