package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
)

// MaxSize is the maximum size of an input file, in bytes before decoding.
const MaxSize = 64 << 20

// Stdin is the file name that stands for standard input.
const Stdin = "-"

var errTooLarge = fmt.Errorf("the file is longer than %d MiB: remove logs from it, or split it", MaxSize>>20)

// stdinUsed records that Read has consumed standard input, after which a second Read of it would see an empty file.
// The variable is global because the whole process shares standard input.
var stdinUsed atomic.Bool

// Name returns the name to print for an input file: "standard input" for [Stdin], and otherwise name itself.
func Name(name string) string {
	if name == Stdin {
		return "standard input"
	}
	return name
}

// Read returns the raw contents of a file, to be passed to [Decode]. It stops reading and fails if the file is larger
// than MaxSize. It also fails if the file is standard input and was read before. Errors name the file.
func Read(name string) ([]byte, error) {
	f := os.Stdin
	if name != Stdin {
		var err error
		if f, err = os.Open(name); err != nil {
			return nil, err
		}
		defer f.Close()
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if (name == Stdin || isStdinPipe(info)) && stdinUsed.Swap(true) {
		return nil, errors.New("standard input is named twice and can be read only once: save one of the inputs to a file")
	}
	if info.Size() <= MaxSize {
		data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
		if len(data) <= MaxSize {
			return data, err
		}
	}
	return nil, fmt.Errorf("%s: %w", Name(name), errTooLarge)
}

// isStdinPipe reports whether info describes the pipe that is standard input, opened by a name such as /dev/stdin.
func isStdinPipe(info os.FileInfo) bool {
	stdin, err := os.Stdin.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0 && os.SameFile(info, stdin)
}
