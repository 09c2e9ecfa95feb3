//go:build go1.24

package tracefile

import (
	"os"
	"time"

	"github.com/msgpath/msgpath/internal/trace/recorder"
)

// The linker sets these variables with -X.
var (
	MinBytes  = "64"
	LinkNotes string // notes for the trace, one per line
	Idle      string // if not empty, the program writes no trace, whatever its environment
)

// TotalsVariable names the environment variable that msgpath check sets to trace unit tests. If it is not empty,
// the program counts events of one byte and more, and only as totals; see [recorder.OnlyTotals].
const TotalsVariable = "MSGPATH_TRACE_TOTALS"

// traceFile stays open for the life of the process.
var traceFile *os.File

// Open starts recording into NAME.PID.trace in the directory MSGPATH_TRACE, or in the working
// directory. MSGPATH_TRACE=off turns tracing off. build is the program's build information.
func Open(build string) {
	if Idle != "" {
		shareMarks()
		return
	}
	dir := os.Getenv("MSGPATH_TRACE")
	if dir == "off" {
		return
	}
	printsHint := dir == ""
	if printsHint {
		if dir, _ = os.Getwd(); dir == "" { // an absolute path, because the program may change its directory
			dir = "."
		}
	}
	name, err := createTrace(dir + "/" + programName() + "." + decimal(int64(os.Getpid())))
	if err != nil {
		_, _ = os.Stderr.WriteString("msgpath: the trace cannot be written to " + name + ": set MSGPATH_TRACE to a writable directory\n")
		return
	}
	memory, size := mapFile(traceFile, recorder.MaxSize)
	mapped := memory != nil
	if !mapped {
		memory, size = make([]byte, recorder.MaxSize), recorder.MaxSize
		_, _ = os.Stderr.WriteString("msgpath: " + name + " cannot be mapped into memory, so it is written only if the program exits\n")
	}
	if os.Getenv(TotalsVariable) != "" {
		MinBytes = "1"
		LinkNotes += "per\t\n" // overrides an earlier "per" note, so that the trace names no function for --per
		recorder.OnlyTotals()
	}
	minBytes := 0
	for _, digit := range MinBytes {
		minBytes = 10*minBytes + int(digit-'0')
	}
	recorder.Note("program\t" + programName() + "\nstart\t" + decimal(time.Now().UnixNano()) + "\nmin\t" + MinBytes + "\n" + LinkNotes)
	recorder.Note("buildinfo\t" + build)
	recorder.Start(memory, size, traceFile.Fd(), minBytes, processCPU, func() {
		if !mapped {
			_, _ = traceFile.WriteAt(memory[:recorder.Used()], 0) // a reader notices a short file
		}
		if printsHint {
			_, _ = os.Stderr.WriteString("msgpath: to see this run: msgpath trace report " + name + "\n")
		}
	})
}

// createTrace sets traceFile to the new file base.trace, and returns its name. If that name is taken, it adds a number.
// The PID in base is not unique, because in a container every start has the same PID.
func createTrace(base string) (name string, err error) {
	name = base + ".trace"
	for i := int64(2); ; i++ {
		if traceFile, err = os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644); !os.IsExist(err) {
			return name, err
		}
		name = base + "-" + decimal(i) + ".trace"
	}
}

// programName returns the name of the executable without directory and extension.
func programName() string {
	if len(os.Args) == 0 || os.Args[0] == "" {
		return "program"
	}
	name := os.Args[0]
	for i := len(name) - 1; i >= 0; i-- {
		if os.IsPathSeparator(name[i]) {
			name = name[i+1:]
			break
		}
	}
	for _, extension := range []string{".exe", ".test"} {
		if n := len(name) - len(extension); n > 0 && name[n:] == extension {
			name = name[:n]
		}
	}
	return name
}

// decimal formats v in base 10, because package os cannot import strconv.
func decimal(v int64) string {
	if v < 10 {
		return string(rune('0' + max(v, 0)))
	}
	return decimal(v/10) + decimal(v%10)
}
