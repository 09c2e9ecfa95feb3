package corpus

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/msgpath/msgpath/internal/base/option"
)

// Defaults of [Options], and limits of a [Writer].
const (
	DefaultMaxBytes = 256 << 20
	DefaultFiles    = 4

	MinMaxBytes = 4096 // the smallest valid Options.MaxBytes, apart from 0

	QueueMessages = 4096     // maximum number of messages that wait to be written
	QueueBytes    = 32 << 20 // maximum total size of the waiting messages
)

const (
	flushInterval = time.Second
	bufferSize    = 64 << 10
)

// Options say where and how much a [Writer] records. Path is required.
type Options struct {
	Path     string // the file to record to; older files are Path.1, Path.2 and so on
	MaxBytes int64  // maximum size of each file; 0 means DefaultMaxBytes
	Files    int    // how many files are kept, including Path; 0 means DefaultFiles

	Logger *slog.Logger // nil discards the log
}

// Validate reports everything wrong with o.
func (o Options) Validate() error {
	var errs []error
	bad := option.Reporter(&errs, "corpus: options")
	if o.Path == "" {
		errs = append(errs, errors.New("corpus: options: no Path"))
	}
	if o.MaxBytes != 0 && o.MaxBytes < MinMaxBytes {
		bad("MaxBytes", "%d: want at least %d", o.MaxBytes, MinMaxBytes)
	}
	if o.Files < 0 {
		bad("Files", "%d is negative", o.Files)
	}
	return errors.Join(errs...)
}

func (o Options) withDefaults() Options {
	o.MaxBytes = cmp.Or(o.MaxBytes, DefaultMaxBytes)
	o.Files = cmp.Or(o.Files, DefaultFiles)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}
