package probe

import (
	"io"
	"reflect"
	"runtime"
	"strings"
	"time"
)

// Writer returns a writer that records each write to w, such as a hash or a buffer, as a pass of the calling line.
// It returns w itself if w is a connection or a file, where the bytes leave the node, or if w's method Write is
// msgpath's, and so has its own probes.
func Writer(w io.Writer) io.Writer { return writerAt(origin{kind: Pass, stack: callers()}, w) }

func writerAt(at origin, w io.Writer) io.Writer {
	_, isConnection := w.(interface{ SetWriteDeadline(time.Time) error })
	if w == nil || isConnection || hasOwnWrite(reflect.TypeOf(w)) {
		return w
	}
	return recordingWriter{at, w}
}

// hasOwnWrite reports whether the method Write of t is in msgpath's source. The name of t does not show that, because
// a type of msgpath may embed a library's hash.
func hasOwnWrite(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer && hasOwnWrite(t.Elem()) {
		return true
	}
	method, exists := t.MethodByName("Write")
	if !exists {
		return false
	}
	function := runtime.FuncForPC(method.Func.Pointer())
	file, _ := function.FileLine(function.Entry())
	return strings.HasPrefix(function.Name(), module) && strings.HasPrefix(file, root)
}

type recordingWriter struct {
	at origin
	w  io.Writer
}

func (r recordingWriter) Write(b []byte) (int, error) {
	record(r.at, len(b))
	return r.w.Write(b)
}

// A memoryReader reads bytes that the node already has, as a bytes.Reader or a bytes.Buffer does.
type memoryReader interface {
	io.Reader
	io.WriterTo
	Len() int
}

// Reader returns a reader that records what is read from r as a pass of the calling line. It returns r itself unless r
// reads from memory.
func Reader(r io.Reader) io.Reader {
	inMemory, isInMemory := r.(memoryReader)
	if !isInMemory {
		return r
	}
	return recordingReader{origin{kind: Pass, stack: callers()}, inMemory}
}

// A recordingReader has no method Len, so that Reader does not wrap it again.
type recordingReader struct {
	at origin
	r  memoryReader
}

func (r recordingReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	record(r.at, n)
	return n, err
}

// WriteTo hands the bytes to w without a copy, so it is a pass only if a write to w is one.
func (r recordingReader) WriteTo(w io.Writer) (int64, error) { return r.r.WriteTo(writerAt(r.at, w)) }
