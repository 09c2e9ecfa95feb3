package interleave

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// A Job asks a worker process to measure one series (a variant of a benchmark) once.
type Job struct {
	Command []string // a program that calls Serve, and its arguments
	Series  verdict.Series
	// Cold is set if the run starts with its free heap memory returned to the kernel. Otherwise the worker gets a
	// GODEBUG setting that keeps freed pages mapped.
	Cold bool
	// OnInvalid, if not nil, gets the record as soon as the run proves invalid. Jobs may call it concurrently.
	OnInvalid func(verdict.Record)
}

// failedProcess begins the reason why a run is invalid if its process failed.
const failedProcess = "worker process: "

// HasCrashed reports whether run is invalid because its worker process failed, for example in a panic.
func HasCrashed(run verdict.Run) bool { return strings.HasPrefix(run.Unusable, failedProcess) }

// Offered returns the series that a worker command can run.
func Offered(ctx context.Context, command []string) ([]verdict.Series, error) {
	var stderr strings.Builder
	w := worker{job: Job{Command: command}}
	series, err := w.launch(ctx, &stderr)
	err = errors.Join(err, w.waitForExit())
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err == nil:
		return series, nil
	default:
		return nil, fmt.Errorf("interleave: start worker: %w\n%s", err, strings.TrimSpace(stderr.String()))
	}
}

// A worker holds the state that [Run] keeps for the process of one job.
type worker struct {
	job      Job
	tempDir  string    // the process's temporary directory; "" means the usual one
	process  *exec.Cmd // nil unless running
	requests io.WriteCloser
	replies  *json.Decoder

	totalSlices, slicesLeft int             // a slice is the work that the process does between two pauses
	record                  *verdict.Record // nil until the run has ended
}

// environment returns the environment variables for the worker's process.
func (w *worker) environment() []string {
	env := os.Environ()
	if w.tempDir != "" {
		env = append(env, "TMPDIR="+w.tempDir, "TMP="+w.tempDir)
	}
	if !w.job.Cold {
		// While a worker waits for its turn, Go's scavenger releases the heap pages that the worker has mapped in
		// advance. With madvdontneed=0, Linux leaves those pages mapped until it needs them. The user's settings come
		// last, so that they take precedence.
		env = append(env, "GODEBUG=madvdontneed=0,"+os.Getenv("GODEBUG"))
	}
	return env
}

// launch starts the process, reads its first line, and returns the series that the process offers.
func (w *worker) launch(ctx context.Context, log io.Writer) ([]verdict.Series, error) {
	cmd := exec.CommandContext(ctx, w.job.Command[0], w.job.Command[1:]...)
	cmd.Stderr = log
	cmd.Env = w.environment()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if w.requests, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	// Cancel by closing stdin, which stops a worker at its next pause. After Ctrl-C the worker has already had one
	// signal, and a second would kill it before it has removed its files.
	cmd.Cancel = w.requests.Close
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	w.process = cmd
	w.replies = json.NewDecoder(stdout)
	var hello reply
	if err := w.replies.Decode(&hello); err != nil {
		return nil, err
	}
	if hello.Protocol != protocolVersion {
		return nil, fmt.Errorf("unsupported worker protocol %d, want %d", hello.Protocol, protocolVersion)
	}
	return hello.Series, nil
}

// start launches the process and requests the job's series. It returns when the worker is ready for its first
// slice, or has failed.
func (w *worker) start(ctx context.Context, log io.Writer) {
	_, err := w.launch(ctx, log)
	if err == nil {
		err = json.NewEncoder(w.requests).Encode(w.job.Series)
	}
	w.readReply(err)
	w.totalSlices = w.slicesLeft
}

// resume lets the worker continue until its next pause.
func (w *worker) resume() {
	_, err := io.WriteString(w.requests, "\n")
	w.readReply(err)
}

// readReply reads the worker's reply to a request, and sets w.record if the run has ended. err is the error of sending
// that request. If the process has failed, its run is invalid, whatever it replied.
func (w *worker) readReply(err error) {
	var r reply
	if err == nil {
		err = w.replies.Decode(&r)
	}
	w.slicesLeft = r.Left
	if err == nil && r.Record == nil {
		return
	}
	if err == nil && (len(r.Record.Runs) != 1 || r.Record.Runs[0].Series != w.job.Series) {
		err = fmt.Errorf("its result is not one run of %s", w.job.Series.Name())
	}
	if exitErr := w.waitForExit(); exitErr != nil {
		err = exitErr // the exit status says more than the error of a closed pipe
	}
	w.slicesLeft = 0
	w.record = r.Record
	if err != nil {
		w.record = &verdict.Record{Runs: []verdict.Run{{Series: w.job.Series, Number: 1, Unusable: failedProcess + err.Error()}}}
	}
	if w.job.OnInvalid != nil && w.record.Runs[0].Unusable != "" {
		w.job.OnInvalid(*w.record)
	}
}

// waitForExit closes the process's stdin and waits for the process to end.
func (w *worker) waitForExit() error {
	if w.process == nil {
		return nil
	}
	cmd := w.process
	w.process = nil
	_ = w.requests.Close() // a cancelled context may have closed the pipe already
	return cmd.Wait()
}
