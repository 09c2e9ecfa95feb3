package operations

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// A journal keeps the progress of a run and the logs of its nodes, with times since its start.
type journal struct {
	began time.Time
	step  int // number of the current step, from 1

	mu    sync.Mutex
	lines map[int][]string // by node; progress lines are under noNode
}

func newJournal() *journal { return &journal{began: time.Now(), lines: map[int][]string{}} }

func (j *journal) add(node int, line string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines[node] = append(j.lines[node], fmt.Sprintf("%6.2fs %s", time.Since(j.began).Seconds(), line))
}

func (j *journal) begin(op operation) {
	j.step++
	j.add(noNode, fmt.Sprintf("step %d: %s", j.step, op))
}

// noteError marks the step in which a check has failed.
func (j *journal) noteError(err error) {
	if err != nil {
		first, _, _ := strings.Cut(err.Error(), "\n")
		j.add(noNode, "FAILED: "+first)
	}
}

// last returns up to n of a node's latest lines.
func (j *journal) last(node, n int) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := j.lines[node]
	return lines[max(0, len(lines)-n):]
}

// has reports whether node has logged a line that contains text.
func (j *journal) has(node int, text string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.lines[node], func(line string) bool { return strings.Contains(line, text) })
}

func (j *journal) logger(node int) *slog.Logger {
	return slog.New(slog.NewTextHandler(nodeLog{j, node}, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type nodeLog struct {
	*journal
	node int
}

func (l nodeLog) Write(line []byte) (int, error) {
	l.add(l.node, strings.TrimSpace(string(line)))
	return len(line), nil
}
