package interleave

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/msgpath/msgpath/verdict"
)

// Run starts a worker process for each job, and lets the workers take turns at doing a slice, which is the work between
// two calls of [Pause]. It returns one record for each job, in order, each with one run. A worker that fails yields an
// invalid run and does not stop the others. The workers' stderr goes to log, which may be nil. If several workers
// crash, log gets the stack of only one. Run leaves no process and no temporary file behind, even if a worker was
// killed.
func Run(ctx context.Context, jobs []Job, log io.Writer) ([]verdict.Record, error) {
	if log == nil {
		log = io.Discard
	}
	shared := &sharedLog{w: log}
	tempDir, err := os.MkdirTemp("", "msgpath-workers-*")
	if err != nil {
		return nil, fmt.Errorf("interleave: %w", err)
	}
	defer os.RemoveAll(tempDir)
	workers := make([]*worker, len(jobs))
	for i, job := range jobs {
		workers[i] = &worker{job: job, tempDir: tempDir}
	}
	order := slices.Clone(workers)
	shuffle(order) // the start order affects which memory a process gets, so it must not favor a job
	forEachConcurrently(order, func(w *worker) { w.start(ctx, &workerLog{sharedLog: shared}) })
	alternate(order)
	forEachConcurrently(order, func(w *worker) {
		for w.record == nil {
			w.resume()
		}
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	records := make([]verdict.Record, len(workers))
	for i, w := range workers {
		records[i] = *w.record
	}
	return records, nil
}

// alternate runs all slices, one at a time. In a turn, each worker runs at most one slice. A turn in random order is
// followed by one in the reverse order, which cancels a steady rise or fall in machine load. A worker with fewer slices
// than others skips turns at even intervals, so that all runs span the same time.
func alternate(workers []*worker) {
	turns := 0
	for _, w := range workers {
		turns = max(turns, w.totalSlices)
	}
	for turn := range turns {
		if turn%2 == 0 {
			shuffle(workers)
		} else {
			slices.Reverse(workers)
		}
		for _, w := range workers {
			slicesDue := (turn + 1) * w.totalSlices / turns
			slicesDone := w.totalSlices - w.slicesLeft
			if slicesDone < slicesDue {
				w.resume()
			}
		}
	}
}

func shuffle(workers []*worker) {
	rand.Shuffle(len(workers), func(i, j int) { workers[i], workers[j] = workers[j], workers[i] })
}

// forEachConcurrently calls do for each worker, several at a time. It is for the phases that are not timed.
func forEachConcurrently(workers []*worker, do func(*worker)) {
	var group errgroup.Group
	// Allow two workers per CPU: a worker that starts a node spends half its time waiting for the gossip mesh.
	group.SetLimit(2 * runtime.NumCPU())
	for _, w := range workers {
		group.Go(func() error { do(w); return nil })
	}
	_ = group.Wait() // nothing returns an error
}

// crashStart matches the first line that the Go runtime prints about a crash.
var crashStart = regexp.MustCompile(`(?m)^(panic|fatal error): `)

// A sharedLog receives the stderr of all workers.
type sharedLog struct {
	mu         sync.Mutex
	w          io.Writer
	firstCrash *workerLog
}

// A workerLog is the stderr of one worker. It discards the worker's stack if another worker has crashed before.
type workerLog struct {
	*sharedLog
	hasCrashed bool
}

func (l *workerLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if crashStart.Match(p) {
		l.hasCrashed, l.firstCrash = true, cmp.Or(l.firstCrash, l)
	}
	if l.hasCrashed && l.firstCrash != l {
		return len(p), nil
	}
	return l.w.Write(p)
}
