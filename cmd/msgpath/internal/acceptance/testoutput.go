package acceptance

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// A testOutput is what the tests of one package have printed, without the tests that passed or were skipped.
type testOutput struct{ events []testEvent }

func (o *testOutput) record(event testEvent) {
	switch event.Action {
	case "output":
		if !strings.HasPrefix(event.Output, "=== ") { // such as "=== RUN", which go test adds
			o.events = append(o.events, event)
		}
	case "pass", "skip":
		o.events = slices.DeleteFunc(o.events, func(kept testEvent) bool { return kept.Test == event.Test })
	}
}

func (o *testOutput) String() string {
	var text strings.Builder
	for _, event := range o.events {
		text.WriteString(event.Output)
	}
	return text.String()
}

// shownLinesPerEnd is how many lines are shown from each end of a long output. Both ends matter: the cause of a crash
// comes before its stacks, and a failed assertion comes after its test's log.
const shownLinesPerEnd = 30

// abridge replaces the middle of a long output with the name of a new temporary file that has the whole output.
func abridge(output string) string {
	lines := slices.Collect(strings.Lines(output))
	omitted := len(lines) - 2*shownLinesPerEnd
	if omitted <= 1 {
		return output
	}
	name, err := saveToTempFile(output)
	if err != nil {
		return output
	}
	note := fmt.Sprintf("[%d more lines are in %s]\n", omitted, name)
	return strings.Join(slices.Replace(lines, shownLinesPerEnd, shownLinesPerEnd+omitted, note), "")
}

// saveToTempFile writes output to a new temporary file.
func saveToTempFile(output string) (name string, err error) {
	file, err := os.CreateTemp("", "msgpath-failure-*.txt")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(output)
	return file.Name(), errors.Join(err, file.Close())
}
