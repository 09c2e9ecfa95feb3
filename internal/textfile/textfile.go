package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
)

// MaxSize is the size of the largest input, in bytes before decoding.
const MaxSize = 64 << 20

// Stdin is the file name that stands for standard input.
const Stdin = "-"

var errTooLarge = fmt.Errorf("the file is longer than %d MiB: remove logs from it, or split it", MaxSize>>20)

// stdinUsed is global because standard input is: a second reader would see an empty file.
var stdinUsed atomic.Bool

// Name returns the name to print for an input file: "standard input" for [Stdin], and otherwise name itself.
func Name(name string) string {
	if name == Stdin {
		return "standard input"
	}
	return name
}

// Read returns the contents of a file, for [Decode]. It stops reading at MaxSize, and reads
// standard input at most once in a process. Errors name the file.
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

// isStdinPipe recognizes piped standard input under another name, such as /dev/stdin.
func isStdinPipe(info os.FileInfo) bool {
	stdin, err := os.Stdin.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0 && os.SameFile(info, stdin)
}
