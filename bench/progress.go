package bench

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/mattn/go-isatty"
)

// Progress shows which of a number of steps is running and how long the rest will take. On
// a terminal it rewrites one line, which Done erases. Any other writer gets a new line at most
// every ten seconds, so that a log shows the progress of a long job and stays empty for a short one.
//
// Progress writes only when a step begins, so it does no work while a step is being measured.
// One goroutine at a time may use it.
type Progress struct {
	w                    io.Writer // if nil, nothing is written
	isTerminal           bool
	total, numStarted    int
	startTime, lastWrite time.Time
}

// logInterval is the minimum time between two lines on a writer that is not a terminal.
const logInterval = 10 * time.Second

// NewProgress returns a Progress for total steps that writes to w. Call Done after the last step.
func NewProgress(w io.Writer, total int) *Progress {
	f, ok := w.(*os.File)
	return &Progress{
		w: w, isTerminal: ok && isatty.IsTerminal(f.Fd()), total: total,
		startTime: time.Now(), lastWrite: time.Now(),
	}
}

// Step announces that the next step begins, which ends the one before.
func (p *Progress) Step(label string) {
	done := p.numStarted
	p.numStarted++
	if p.w == nil || !p.isTerminal && time.Since(p.lastWrite) < logInterval {
		return
	}
	p.lastWrite = time.Now()
	left := "?"
	if done > 0 {
		perStep := time.Since(p.startTime) / time.Duration(done)
		left = (perStep * time.Duration(max(0, p.total-done))).Round(time.Second).String()
	}
	text := fmt.Sprintf("%d of %d, %s left: %s", p.numStarted, max(p.total, p.numStarted), left, label)
	if p.isTerminal {
		fmt.Fprintf(p.w, "\r\x1b[K%.99s", text) // \x1b[K clears the rest of the line
	} else {
		fmt.Fprintln(p.w, "msgpath: "+text)
	}
}

// Done ends the display.
func (p *Progress) Done() {
	if p.isTerminal && p.numStarted > 0 {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
}
