package alias

import (
	"slices"
	"strconv"
	"strings"
)

// An event is a report of package fence, whose function report describes the format.
type event struct {
	name, kind                string
	made, shared, ended, used stack
}

// A stack begins with the innermost call.
type stack []frame

type frame struct {
	function, file string
	line           int
}

// parseEvents returns the distinct events, in an order that does not depend on scheduling. It skips
// a line that a kill has cut short.
func parseEvents(text string) (events []event) {
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(text))) {
		line, isWhole := strings.CutSuffix(line, "\n")
		if f := strings.Split(line, "\t"); isWhole && len(f) == 6 {
			events = append(events, event{f[0], f[1], parseStack(f[2]), parseStack(f[3]), parseStack(f[4]), parseStack(f[5])})
		}
	}
	return events
}

func parseStack(text string) (s stack) {
	for f := range slices.Chunk(strings.Split(text, "\x00"), 3) {
		if len(f) == 3 {
			line, _ := strconv.Atoi(f[2]) // 0 is no line
			s = append(s, frame{f[0], f[1], line})
		}
	}
	return s
}
