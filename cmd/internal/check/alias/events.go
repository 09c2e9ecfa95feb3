package alias

import (
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/internal/trace/shell"
	"github.com/msgpath/msgpath/verdict/evidence"
)

// An event is one line that package fence has written from inside a test binary. The function report in that package
// documents the format. Most events are about a loan: a copy of some bytes that package fence gives to the program in
// order to watch their uses. A loan ends when the bytes stop being valid.
type event struct {
	kind       eventKind
	loan       evidence.Loan
	ending     evidence.Ending // why the loan has ended, or "" while it lasts
	copyNumber int             // the [removedCopy] that the event is about, by its number, or 0
	isInput    bool            // a test has passed the bytes to the code under test
	isReturn   bool            // the use is a return of the bytes, not an access
	isPut      bool            // the use is a second Put of the bytes

	made, ended, used stack // where the loan was made, where it ended, and where it was used
}

type eventKind string

// fence/report_linux.go documents the kinds of events.
const (
	eventStarted   eventKind = "started"
	eventFull      eventKind = "full"
	eventReached   eventKind = "reached"
	eventLent      eventKind = "lent"
	eventPart      eventKind = "part"
	eventContained eventKind = "contained"
	eventElsewhere eventKind = "elsewhere"
	eventOutlived  eventKind = "outlived"
	eventModified  eventKind = "modified"
	eventInvalid   eventKind = "invalid"
)

// A stack begins with the innermost call.
type stack []frame

type frame struct {
	function, file string
	line           int
}

// parseEvents returns the distinct events in text, in an order that does not depend on scheduling. It skips
// a line that was cut short because the process was killed.
func parseEvents(text string) (events []event) {
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(text))) {
		line, isWhole := strings.CutSuffix(line, "\n")
		f := strings.Split(line, "\t")
		if !isWhole || len(f) != 10 {
			continue
		}
		number, _ := strconv.Atoi(f[3]) // on an error, 0 stands for no copy
		events = append(events, event{
			kind:       eventKind(f[0]),
			loan:       evidence.Loan(f[1]),
			ending:     evidence.Ending(f[2]),
			copyNumber: number,
			isInput:    f[4] == "true",
			isReturn:   f[5] == "true",
			isPut:      f[6] == "true",
			made:       parseStack(f[7]),
			ended:      parseStack(f[8]),
			used:       parseStack(f[9]),
		})
	}
	return events
}

func parseStack(text string) (s stack) {
	for f := range slices.Chunk(strings.Split(text, "\x00"), 3) {
		if len(f) == 3 {
			line, _ := strconv.Atoi(f[2]) // on an error, 0 stands for no line
			s = append(s, frame{f[0], f[1], line})
		}
	}
	s = shell.Fold(s, func(f frame) string { return f.function })
	for i := range s {
		s[i].function = shell.Original(s[i].function)
	}
	return s
}
